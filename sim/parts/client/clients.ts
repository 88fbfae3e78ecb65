/**
 * Each operation of `client-errors` begins with four keys in two regions, and has one right result
 * and one right content afterwards.
 */
import { Key, keyFromBytes, prefixEnd } from "../../../engine/base/bytes.ts";
import { takeBackup } from "../../../engine/client/backup/backup.ts";
import { BackupError, type Run } from "../../../engine/client/backup/ports.ts";
import type { KeyValue } from "../../../engine/client/bytes.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import { RawClient } from "../../../engine/client/raw-client.ts";
import type { RetryOptions } from "../../../engine/client/retries.ts";
import { Ending } from "../../../engine/client/signals.ts";
import type { TxnClient } from "../../../engine/client/txn-client.ts";
import type { Caller, Operation } from "./injection.ts";
import type { Story } from "../transactions/story.ts";
import { Volume } from "../../workloads/backup/directory.ts";
import { simulatedRun } from "../../workloads/backup/host.ts";
import { commit, rawClusterOf } from "../../workloads/calls.ts";
import { failureOf, libraryOf } from "../../workloads/library.ts";

export type Mode = "raw" | "transactional";

export const FIRST = "a=1 b=2 d=3 e=4";
/** It lies between the regions' keys, both raw and encoded. */
const BORDER = "c";
/** Longer than the pauses after three errors. */
const TIMEOUT_MS = 16_000;

/** What all runs of one story share. */
interface Mix {
  readonly commit: RetryOptions;
  readonly read: RetryOptions;
  /** The state of a transaction that has left locks. */
  readonly locks: "committed" | "async" | "undecided" | "no primary" | undefined;
  readonly target: "empty" | "resumed" | "replaced";
  readonly sizes: Partial<Run["sizes"]>;
}

export const drawMix = (story: Story): Mix => ({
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
  target: story.oneOf(["empty", "empty", "resumed", "replaced"]),
  sizes: {
    fileBytes: story.oneOf([1, 2000]),
    batchBytes: story.oneOf([20, 4000]),
    uploadBytes: story.oneOf([0, 1000]),
  },
});

/** Clients of one run. */
export class Clients {
  readonly caller: Caller;
  readonly mix: Mix;
  readonly prefix: Key;
  readonly txn: TxnClient;
  readonly raw: RawClient;
  readonly options: Pick<RetryOptions, "signal" | "timeoutMs">;
  readonly volume: Volume = new Volume();

  constructor(caller: Caller, mix: Mix) {
    const { ports, story } = caller;
    this.mix = mix;
    [this.caller, this.prefix, this.options] = [
      caller,
      Key(`e${story.id}/`),
      { signal: caller.signal, timeoutMs: TIMEOUT_MS },
    ];
    this.txn = libraryOf(story.world, ports).txn;
    this.raw = new RawClient(rawClusterOf(story.world, ports));
  }

  keys(names: string): Key[] {
    return Array.from(names, (name) => Key(this.prefix + name));
  }

  async list(found: AsyncIterable<KeyValue> | Promise<readonly KeyValue[]>): Promise<string> {
    const pairs: string[] = [];
    for await (const { key, value } of await found)
      pairs.push(`${keyFromBytes(key).at(-1)}=${keyFromBytes(value)}`);
    return (found instanceof Promise ? pairs.sort((a, b) => (a < b ? -1 : 1)) : pairs).join(" ");
  }

  contents(mode: Mode, prefix: string = this.prefix): Promise<string> {
    return this.list((mode === "raw" ? this.raw : this.txn).scan({ prefix }));
  }

  async writeFirst(mode: Mode): Promise<void> {
    const pairs = FIRST.split(" ").map((pair) => [this.prefix + pair[0]!, pair[2]!] as const);
    const extra = `${this.prefix}f`;
    if (mode === "raw") await Promise.all([this.raw.batchPut(pairs), this.raw.delete(extra)]);
    else await commit(this.txn, [...pairs, [extra, undefined]]);
  }

  /** A run of the backup tool. */
  run(): Run {
    const { story, ports, signal, closed } = this.caller;
    const run = simulatedRun(story.world, ports, this.volume, story.random, 60, "final");
    for (const end of [signal, closed]) end.addEventListener("abort", () => run.stop.abort());
    if (signal.aborted || closed.aborted) run.stop.abort();
    return { ...run, timeoutMs: TIMEOUT_MS, sizes: { ...run.sizes, ...this.mix.sizes } };
  }
}

/** Clients without errors. */
export const healthy = (caller: Caller, mix: Mix): Clients =>
  new Clients(
    { ...caller, ports: caller.story.connection.ports, signal: new Ending(), closed: new Ending() },
    mix,
  );

export type Row = (mix: Mix) => Operation;

/** `isAtomic`: after a failure the contents are the first, unless it is `undetermined`. */
export function operation(
  mode: Mode,
  name: string,
  result: unknown,
  after: string,
  run: (clients: Clients) => Promise<unknown>,
  isAtomic: boolean = false,
): Row {
  return (mix, isChanged = true) => ({
    name: `${mode} ${name}`,
    async run(caller, ended) {
      const { story } = caller;
      const clean = healthy(caller, mix);
      story.cluster.barriers.clear();
      if (story.faults === 1) await story.split(Key(clean.prefix + BORDER));
      if (isChanged) await clean.writeFirst(mode);
      let failure = undefined as ClientError | undefined;
      const found = await run(new Clients(caller, mix)).catch((error: Error) => {
        if (!(error instanceof ClientError || error instanceof BackupError)) throw error;
        failure = error as ClientError;
      });
      ended(failure);
      if (failure === undefined) story.expect(`the result of ${name}`, found, result);
      let allowed = failure === undefined ? [after] : isAtomic ? [FIRST] : undefined;
      if (isAtomic && failure?.reason === "undetermined") {
        const outcome = failure.outcome();
        const isKnown = (await failureOf(outcome)) === undefined;
        allowed = isKnown ? [(await outcome).committed ? after : FIRST] : [FIRST, after];
      }
      // A call that was given up may still be on its way.
      await story.sleep(50);
      const contents = await clean.contents(mode);
      isChanged = contents !== FIRST;
      const isRight = allowed?.includes(contents) ?? true;
      story.report(isRight ? undefined : `${name} (${failure?.reason ?? "ok"}) leaves ${contents}`);
    },
  });
}

export const backUp = (
  c: Clients,
  mode: Mode,
  fields: object = {},
): ReturnType<typeof takeBackup> => {
  const range = { start: c.prefix, end: prefixEnd(c.prefix) };
  return takeBackup(c.run(), {
    directory: c.volume.directory("full"),
    mode,
    range,
    bases: [],
    resume: false,
    verify: true,
    ...fields,
  });
};
