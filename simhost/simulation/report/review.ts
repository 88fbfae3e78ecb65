/** Records a program's calls, checks its invariant afterwards, and explains a failure. */
import { RawClient } from "../../../engine/client/raw/raw-client.ts";
import type { Snapshot } from "../../../engine/client/txn/snapshot.ts";
import type { Transaction } from "../../../engine/client/txn/transaction.ts";
import type { TxnClient } from "../../../engine/client/txn/txn-client.ts";
import type { Line } from "../../../sim/base/trace/trace.ts";
import { transactionAuthors } from "../../../sim/checkers/authors.ts";
import type { Reviewer } from "../../../sim/frontends/simulation/ending.ts";
import type { ConnectedProcess } from "../../../sim/frontends/simulation/process.ts";
import { CLIENT_CREATED } from "../../../sim/frontends/simulation/story.ts";
import { on } from "../../../sim/kernel/run-state.ts";
import type { World } from "../../../sim/kernel/world.ts";
import { sourceOf } from "../callers.ts";
import { inside } from "../context.ts";
import type { Guard } from "../guard.ts";
import type { Activity } from "./activity.ts";
import { describeCycle, findCycles } from "./cycles.ts";
import { entriesOf, linesOf } from "./entries.ts";
import { excerptOf } from "./excerpt.ts";
import { type BrokenInvariant, checkInvariant } from "./invariant.ts";
import { recordRawClient } from "./raw-calls.ts";
import { Recording } from "./recording.ts";
import { describeSteps } from "./steps.ts";
import { messageOf } from "./text.ts";
import { recordClient, recordTransaction } from "./transactions.ts";
import { Versions } from "./versions.ts";

export interface Report {
  /** For an error's message: the commit that broke the invariant, cycles, and the log's end. */
  readonly text: string;
  /** The whole log. */
  readonly story: () => readonly string[];
}

export class Review implements Reviewer {
  readonly #guard: Guard;
  readonly #invariant: ((snapshot: Snapshot) => unknown) | undefined;
  #recording!: Recording;
  /** The first process, once `setup` has ended. */
  #process: ConnectedProcess | undefined;
  /** The last commit of `setup`. */
  #setupTs = 0n;
  #broken: BrokenInvariant | undefined;

  constructor(guard: Guard, invariant: ((snapshot: Snapshot) => unknown) | undefined) {
    this.#guard = guard;
    this.#invariant = invariant;
  }

  start(world: World): void {
    const recording = (this.#recording = new Recording(world));
    on(world, CLIENT_CREATED, (_, process, target, facts) => {
      if (facts !== undefined) recordTransaction(recording, process, target as Transaction, facts);
      else if (target instanceof RawClient) recordRawClient(recording, process, target);
      else recordClient(recording, process, target as TxnClient);
    });
  }

  /** Wraps the program's body, to learn where `setup` and the program end. */
  afterSetup<Given, T>(body: (given: Given) => Promise<T>): (given: Given) => Promise<T> {
    return (given) => {
      this.#process = inside.getStore()?.process as ConnectedProcess;
      for (const { reported } of transactionAuthors(this.#recording.world).values())
        if (reported.type === "committed" && reported.commitTs > this.#setupTs)
          this.#setupTs = reported.commitTs;
      return this.#guard.toEnd(() => body(given));
    };
  }

  async finish(): Promise<string | undefined> {
    const [guard, invariant, process] = [this.#guard, this.#invariant, this.#process];
    const { world } = this.#recording;
    this.#recording.ended = guard.simulation;
    // After a violation, locks may be left, and so commits may be incomplete.
    if (invariant !== undefined && process !== undefined && world.checks.violation === undefined)
      this.#broken = await checkInvariant(invariant, world, this.#setupTs, guard, process);
    return this.failure?.problem ?? guard.caught?.message;
  }

  /** Set if the invariant is broken. */
  get failure(): { readonly problem: string; readonly cause: unknown } | undefined {
    const cause = this.#broken?.error;
    return this.#broken && { problem: `the invariant does not hold: ${messageOf(cause)}`, cause };
  }

  report(lines: readonly Line[]): Report {
    const { world } = this.#recording;
    const activities = this.#recording.activities.filter(({ steps }) => steps.length > 0);
    const versions = new Versions(world, activities);
    const whole = entriesOf(world, lines, activities);
    const brokenTs = this.#broken?.commitTs ?? 0n;
    const culprits = activities.filter((one) => versions.commitTsOf(one) === brokenTs);
    // What follows the commits that the invariant has seen cannot have broken it.
    const last = whole.findLastIndex(
      ({ activity }) => activity && (versions.commitTsOf(activity) ?? Infinity) <= brokenTs,
    );
    const entries = last < 0 ? whole : whole.slice(0, last + 1);
    const shown = entries.flatMap(({ activity }) => activity ?? []);
    const cycles = findCycles(shown, versions, culprits);
    const named = new Set([...culprits, ...cycles.flat().map(({ from }) => from)]);
    const parts = [
      ...(this.#broken ? [this.#describeBroken(this.#broken, culprits, versions)] : []),
      ...cycles.map((cycle) => describeCycle(cycle, versions)),
      excerptOf(entries, named, versions),
    ];
    let story: readonly string[] | undefined;
    return {
      text: parts.join("\n\n"),
      story: () => (story ??= whole.flatMap((entry) => linesOf(entry, versions))),
    };
  }

  #describeBroken(
    broken: BrokenInvariant,
    culprits: readonly Activity[],
    versions: Versions,
  ): string {
    const names = culprits.map((one) => {
      const source = one.stack && sourceOf(one.stack);
      return `${versions.nameOf(one)} of ${one.process}${source === undefined ? "" : ` in ${source}`}`;
    });
    const who = names.join(", together with ") || "too early for the log";
    return [
      broken.commitTs <= this.#setupTs
        ? "It was already broken when setup ended."
        : `The first commit that broke it is ${who}.`,
      `At that commit's timestamp, ${broken.commitTs}, the invariant read:`,
      ...describeSteps(broken.reads, versions).map((line) => `  ${line}`),
    ].join("\n");
  }
}
