/**
 * The clients and the checks that all operations of the part `client-errors` share. An operation
 * starts with four keys in two regions, and is run several times with different injected errors.
 * Each run must give the expected result and leave the expected contents, unless it fails.
 */
import { Key, keyFromBytes, prefixEnd } from "../../../engine/base/bytes.ts";
import { takeBackup } from "../../../backup/core/backup.ts";
import { BackupError, type Run } from "../../../backup/core/ports.ts";
import type { KeyValue } from "../../../client/core/bytes.ts";
import { ClientError } from "../../../client/core/errors.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import type { RetryOptions } from "../../../client/core/txn/retries.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import type { Caller, Operation } from "./injection.ts";
import type { Story } from "../transactions/story.ts";
import { Volume } from "../../workloads/backup/directory.ts";
import { simulatedRun } from "../../workloads/backup/host.ts";
import { commit, rawClusterOf } from "../../workloads/calls.ts";
import { failureOf, libraryOf } from "../../workloads/library.ts";

export type Mode = "raw" | "transactional";

/** The pairs before each run, in the form of `Clients.format`. */
export const INITIAL_CONTENTS = "a=1 b=2 d=3 e=4";
/** Splits the four keys into two regions, whether they are raw or encoded. */
const SPLIT_KEY = "c";
/** Longer than the backoff for three injected errors. */
const TIMEOUT_MS = 16_000;

/** The options that are drawn once for an operation, and used in all its runs. */
interface Variant {
  readonly commit: RetryOptions;
  readonly read: RetryOptions;
  /** The state of an abandoned transaction whose locks the operation meets, if any. */
  readonly locks: "committed" | "async" | "undecided" | "no primary" | undefined;
  /** Whether a restore finds an empty range, resumes an earlier one, or replaces other data. */
  readonly restoreTarget: "empty" | "resumed" | "replaced";
  readonly sizes: Partial<Run["sizes"]>;
}

export const drawVariant = (story: Story): Variant => ({
  commit: {
    pessimistic: story.oneIn(2),
    asyncCommit: story.oneIn(2),
    onePC: story.oneIn(2),
    isolation: story.oneOf(["snapshot", "serializable"]),
    attempts: 3,
    lockTtlMs: 300,
  },
  read: story.oneOf([
    {},
    {},
    { replicaRead: "follower" },
    { replicaRead: "any", matchLabels: { zone: "a" } },
  ]),
  locks: story.oneOf([undefined, undefined, "committed", "async", "undecided", "no primary"]),
  restoreTarget: story.oneOf(["empty", "empty", "resumed", "replaced"]),
  sizes: {
    fileBytes: story.oneOf([1, 2000]),
    batchBytes: story.oneOf([20, 4000]),
    uploadBytes: story.oneOf([0, 1000]),
  },
});

/** The clients of one run. They call through the caller's ports, which may inject errors. */
export class Clients {
  readonly caller: Caller;
  readonly variant: Variant;
  readonly prefix: Key;
  readonly txn: TxnClient;
  readonly raw: RawClient;
  readonly options: Pick<RetryOptions, "signal" | "timeoutMs">;
  readonly volume: Volume = new Volume();

  constructor(caller: Caller, variant: Variant) {
    const { ports, story } = caller;
    this.variant = variant;
    this.caller = caller;
    this.prefix = Key(`e${story.id}/`);
    this.options = { signal: caller.signal, timeoutMs: TIMEOUT_MS };
    this.txn = libraryOf(story.world, ports).txn;
    this.raw = new RawClient(rawClusterOf(story.world, ports));
  }

  /** One key for each letter of `names`. */
  keys(names: string): Key[] {
    return Array.from(names, (name) => Key(this.prefix + name));
  }

  /** Formats pairs as "a=1 b=2". A scan keeps its order, and the result of a batch is sorted. */
  async format(found: AsyncIterable<KeyValue> | Promise<readonly KeyValue[]>): Promise<string> {
    const pairs: string[] = [];
    for await (const { key, value } of await found)
      pairs.push(`${keyFromBytes(key).at(-1)}=${keyFromBytes(value)}`);
    return (found instanceof Promise ? pairs.sort((a, b) => (a < b ? -1 : 1)) : pairs).join(" ");
  }

  contents(mode: Mode, prefix: string = this.prefix): Promise<string> {
    return this.format((mode === "raw" ? this.raw : this.txn).scan({ prefix }));
  }

  /** Restores `INITIAL_CONTENTS`. Operations add no key other than "f". */
  async resetContents(mode: Mode): Promise<void> {
    const pairs = INITIAL_CONTENTS.split(" ").map(
      (pair) => [this.prefix + pair[0]!, pair[2]!] as const,
    );
    const extra = `${this.prefix}f`;
    if (mode === "raw") await Promise.all([this.raw.batchPut(pairs), this.raw.delete(extra)]);
    else await commit(this.txn, [...pairs, [extra, undefined]]);
  }

  /** The ports and settings for a backup or restore, which stops when the caller aborts. */
  backupRun(): Run {
    const { story, ports, signal, closed } = this.caller;
    const run = simulatedRun(story.world, ports, this.volume, story.random, 60, "final");
    for (const end of [signal, closed]) end.addEventListener("abort", () => run.stop.abort());
    if (signal.aborted || closed.aborted) run.stop.abort();
    return { ...run, timeoutMs: TIMEOUT_MS, sizes: { ...run.sizes, ...this.variant.sizes } };
  }
}

/** Clients that get no injected errors, for preparing and checking a run. */
export const faultFreeClients = (caller: Caller, variant: Variant): Clients =>
  new Clients(
    { ...caller, ports: caller.story.connection.ports, signal: new Ending(), closed: new Ending() },
    variant,
  );

export type OperationFactory = (variant: Variant) => Operation;

/**
 * Defines an operation and its checks. If it `isAtomic`, a failure must leave the initial contents,
 * and an `undetermined` one must leave what its `outcome()` reports. Other failed operations may
 * leave any contents.
 */
export function operation(
  mode: Mode,
  name: string,
  expectedResult: unknown,
  expectedContents: string,
  run: (clients: Clients) => Promise<unknown>,
  isAtomic: boolean = false,
): OperationFactory {
  return (variant) => {
    let needsReset = true;
    return {
      name: `${mode} ${name}`,
      async run(caller, ended) {
        const { story } = caller;
        const faultFree = faultFreeClients(caller, variant);
        story.cluster.barriers.clear();
        if (story.faults === 1) await story.split(Key(faultFree.prefix + SPLIT_KEY));
        if (needsReset) await faultFree.resetContents(mode);
        let failure = undefined as ClientError | undefined;
        const found = await run(new Clients(caller, variant)).catch((error: Error) => {
          if (!(error instanceof ClientError || error instanceof BackupError)) throw error;
          failure = error as ClientError;
        });
        ended(failure);
        if (failure === undefined) story.expect(`the result of ${name}`, found, expectedResult);
        let allowed =
          failure === undefined ? [expectedContents] : isAtomic ? [INITIAL_CONTENTS] : undefined;
        if (isAtomic && failure?.reason === "undetermined") {
          const outcome = failure.outcome();
          const isKnown = (await failureOf(outcome)) === undefined;
          allowed = isKnown
            ? [(await outcome).committed ? expectedContents : INITIAL_CONTENTS]
            : [INITIAL_CONTENTS, expectedContents];
        }
        // A call that the client has abandoned may still be in flight.
        await story.sleep(50);
        const contents = await faultFree.contents(mode);
        needsReset = contents !== INITIAL_CONTENTS;
        const isRight = allowed?.includes(contents) ?? true;
        story.report(
          isRight ? undefined : `${name} (${failure?.reason ?? "ok"}) leaves ${contents}`,
        );
      },
    };
  };
}

/** Takes a full backup of the run's keys. `overrides` replaces options of `takeBackup`. */
export const backUp = (
  clients: Clients,
  mode: Mode,
  overrides: object = {},
): ReturnType<typeof takeBackup> => {
  const range = { start: clients.prefix, end: prefixEnd(clients.prefix) };
  return takeBackup(clients.backupRun(), {
    directory: clients.volume.directory("full"),
    mode,
    range,
    bases: [],
    resume: false,
    verify: true,
    ...overrides,
  });
};
