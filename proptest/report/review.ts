/** Records a program's calls, checks its invariant afterwards, and explains a failure. */
import { RawClient } from "../../client/core/raw/raw-client.ts";
import type { Snapshot } from "../../client/core/reads/snapshot.ts";
import type { Transaction } from "../../client/core/txn/transaction.ts";
import type { TxnClient } from "../../client/core/txn/txn-client.ts";
import type { Line } from "../../sim/base/trace/trace.ts";
import { transactionAuthors } from "../../sim/checkers/authors.ts";
import type { Explainer } from "../../sim/frontends/custom/driver.ts";
import type { Finding, Reviewer } from "../../sim/frontends/proptest/ending.ts";
import { COMMIT_ARCHIVED } from "../../sim/checkers/version-archive.ts";
import type { Moment } from "../../sim/frontends/proptest/picture.ts";
import type { ConnectedProcess } from "../../sim/frontends/proptest/process.ts";
import { CLIENT_CREATED } from "../../sim/frontends/proptest/story.ts";
import { on } from "../../sim/kernel/run-state.ts";
import type { World } from "../../sim/kernel/world.ts";
import { sourceOf } from "../callers.ts";
import { inside } from "../context.ts";
import type { Guard } from "../guard.ts";
import { type Activity, isLibrarys, keysOf, writtenBy } from "./activity.ts";
import { recordings } from "./collections.ts";
import { Concern, lastReadsOf } from "./concern.ts";
import { describeCycle, findCycle } from "./cycles.ts";
import { entriesOf, linesOf, loggedWithDetails } from "./entries.ts";
import { excerptOf } from "./excerpt.ts";
import { namedRecord } from "./named-record.ts";
import { type BrokenInvariant, checkInvariant } from "./invariant.ts";
import { recordRawClient } from "./raw-calls.ts";
import { Recording } from "./recording.ts";
import { describeSteps } from "./steps.ts";
import { messageOf } from "./text.ts";
import { recordClient, recordTransaction } from "./transactions.ts";
import { skippedKey, staleRead } from "./unseen-writes.ts";
import { Versions } from "./versions.ts";
import { missedWrites } from "./watches.ts";
import { repeatsOf } from "./repeats.ts";

/** The lines of a report, without the problem and the options, and the fewest of its log. */
const ROOM = 54;
const MIN_LOG = 30;
/** A report has so many of the reads that the guilty transaction's function made on the client. */
const MAX_INNER_READS = 3;

export interface Report {
  /**
   * For an error's message: the commit that broke the invariant, possible causes, and an excerpt of
   * the log.
   */
  readonly text: string;
  /** The whole log. */
  readonly story: () => readonly string[];
}

export class Review implements Reviewer, Explainer {
  readonly #guard: Guard;
  readonly #invariant: ((snapshot: Snapshot) => unknown) | undefined;
  #recording!: Recording;
  /** The first process, once `setup` has ended. */
  #process: ConnectedProcess | undefined;
  /** The last commit of `setup`. */
  #setupTs = 0n;
  /** When a store first applied the commit of each timestamp. */
  readonly #appliedUs = new Map<bigint, number>();
  #endUs = Infinity;
  #broken: BrokenInvariant | undefined;

  constructor(guard: Guard, invariant: ((snapshot: Snapshot) => unknown) | undefined) {
    this.#guard = guard;
    this.#invariant = invariant;
  }

  start(world: World): void {
    const recording = (this.#recording = new Recording(world));
    recordings.set(this.#guard.simulation, recording);
    on(world, COMMIT_ARCHIVED, (_, { commitTs }) => {
      this.#appliedUs.getOrInsert(commitTs, world.timeUs);
    });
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
      return this.#guard
        .toEnd(() => body(given))
        .finally(() => (this.#endUs = this.#recording.world.timeUs));
    };
  }

  async finish(): Promise<Finding | undefined> {
    const [guard, invariant, process] = [this.#guard, this.#invariant, this.#process];
    const { world } = this.#recording;
    this.#recording.ended = guard.simulation;
    // After a violation, locks may be left, and so commits may be incomplete.
    if (invariant !== undefined && process !== undefined && world.checks.violation === undefined)
      this.#broken = await checkInvariant(invariant, world, this.#setupTs, guard, process);
    if (this.#broken === undefined) return guard.caught && { problem: guard.caught.message };
    return { problem: this.failure!.problem, at: this.#momentOf(this.#broken.commitTs) };
  }

  /** A commit is applied late if its process has crashed, and ends late if its answer is lost. */
  #momentOf(commitTs: bigint): Moment {
    const { world, activities } = this.#recording;
    const versions = new Versions(world, activities);
    const culprit = activities.find((one) => versions.commitTsOf(one) === commitTs);
    const appliedUs = this.#appliedUs.get(commitTs) ?? world.timeUs;
    return {
      timeUs: Math.min(appliedUs, culprit?.last.timeUs ?? Infinity),
      process: culprit?.process,
    };
  }

  /** Set if the invariant is broken. */
  get failure(): { readonly problem: string; readonly cause: unknown } | undefined {
    const cause = this.#broken?.error;
    return this.#broken && { problem: `the invariant does not hold: ${messageOf(cause)}`, cause };
  }

  /** For a scenario file. Its command prints the log itself, so a run without calls needs none. */
  explain(problem: string, checker: string): string {
    const { world, activities } = this.#recording;
    if (activities.length === 0) return "";
    return this.#report(world.trace.lines, problem, checker, "the whole run").text;
  }

  report(lines: readonly Line[], problem: string): Report {
    const checker = lines
      .flatMap(({ text }) => /^(process \d+) ends with an error$/.exec(text)?.[1] ?? [])
      .at(-1);
    return this.#report(lines, problem, checker ?? "process 1", "the error's `story`");
  }

  detailedLog(lines: readonly Line[]): Line[] {
    const { world } = this.#recording;
    const { activities, hidden } = this.#usersWork(this.#broken?.commitTs ?? 0n);
    const versions = new Versions(world, activities);
    return entriesOf(world, lines, activities, hidden).map((one) =>
      loggedWithDetails(one, versions),
    );
  }

  /** `source` names the place that has the events which the excerpt leaves out. */
  #report(lines: readonly Line[], problem: string, checker: string, source: string): Report {
    const { world } = this.#recording;
    const brokenTs = this.#broken?.commitTs ?? 0n;
    const { activities, hidden } = this.#usersWork(brokenTs);
    const versions = new Versions(world, activities);
    const whole = entriesOf(world, lines, activities, hidden);
    const culprits = activities.filter((one) => versions.commitTsOf(one) === brokenTs);
    // What follows the commits that the invariant has seen cannot have broken it.
    const last = whole.findLastIndex(
      ({ activity }) => activity && (versions.commitTsOf(activity) ?? Infinity) <= brokenTs,
    );
    const entries = last < 0 ? whole : whole.slice(0, last + 1);
    const shown = entries.flatMap(({ activity }) => activity ?? []);
    const checked = this.#broken
      ? [keysOf(this.#broken.reads), culprits.flatMap(keysOf), culprits.flatMap(writtenBy)]
      : lastReadsOf(checker, shown);
    const concern = new Concern(problem, shown, checked);
    const distinct = [...repeatsOf(entries, () => false).keys()].flatMap(
      ({ activity }) => activity ?? [],
    );
    const cycle = findCycle(distinct, versions, culprits, concern);
    const endUs = (this.#broken && shown.at(-1)?.last.timeUs) ?? this.#endUs;
    const missed = missedWrites(this.#recording.watches, shown, versions, endUs)
      .sort((a, b) => concern.weightOf(a.key) - concern.weightOf(b.key))
      .at(-1);
    const record = namedRecord(problem, shown, versions);
    const suspects = [...culprits, ...(record?.activities.toReversed() ?? [])];
    const stale = cycle ? undefined : staleRead(suspects, shown, versions, concern);
    const skipped = skippedKey(shown, versions, concern);
    const named = new Set([
      ...culprits.flatMap(({ repeats }) => repeats ?? []),
      ...shown.filter(({ within }) => within && culprits.includes(within)).slice(-MAX_INNER_READS),
      ...(stale?.activities ?? []),
      ...(skipped?.activities ?? []),
      ...(record?.activities ?? []),
      ...culprits,
      ...(cycle ?? []).map(({ from }) => from),
      ...(missed?.activities ?? []),
    ]);
    const parts = [
      record?.text,
      this.#broken && this.#describeBroken(this.#broken, culprits, versions, concern),
      cycle && describeCycle(cycle, versions),
      stale?.text,
      skipped?.text,
      missed?.text,
    ].filter((part) => part !== undefined);
    const room = Math.max(MIN_LOG, ROOM - [...parts, ""].join("\n\n").split("\n").length);
    parts.push(excerptOf(entries, named, versions, concern, room, source));
    let story: readonly string[] | undefined;
    return {
      text: parts.join("\n\n"),
      story: () => (story ??= whole.flatMap((entry) => linesOf(entry, versions))),
    };
  }

  /** The library's own transactions are hidden, unless one has broken the invariant. */
  #usersWork(brokenTs: bigint): Record<"activities" | "hidden", readonly Activity[]> {
    const all = this.#recording.activities.filter(
      ({ steps, failedIn }) => steps.length > 0 && (failedIn === undefined || isLibrarys(failedIn)),
    );
    const versions = new Versions(this.#recording.world, all);
    const { activities = [], hidden = [] } = Object.groupBy(all, (one) =>
      isLibrarys(one) && versions.commitTsOf(one) !== brokenTs ? "hidden" : "activities",
    );
    return { activities, hidden };
  }

  #describeBroken(
    broken: BrokenInvariant,
    culprits: readonly Activity[],
    versions: Versions,
    concern: Concern,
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
      ...describeSteps(broken.reads, versions, concern).map((line) => `  ${line}`),
    ].join("\n");
  }
}
