/**
 * The part `client-errors`: each story draws one of these operations. Each begins with four keys in
 * two regions, and has one right result and one right content afterwards.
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
import { type Caller, type Operation, tellErrors } from "./injection.ts";
import type { Story } from "../transactions/story.ts";
import { Volume } from "../../workloads/backup/directory.ts";
import { simulatedRun } from "../../workloads/backup/host.ts";
import { commit, rawClusterOf } from "../../workloads/calls.ts";
import { failureOf, libraryOf } from "../../workloads/library.ts";
import { keysLeftOut } from "../../../engine/client/backup/left-out.ts";
import { restoreBackup } from "../../../engine/client/backup/restore.ts";
import { collect } from "../../../engine/client/collector.ts";
import type { Transaction } from "../../../engine/client/transaction.ts";
import { Mutation, Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { bytesOf } from "../../workloads/protocol/round.ts";
import type { Part } from "../part.ts";
import { transactionStories } from "../transactions/stories.ts";
import { ERRORS } from "./errors.ts";

export type Mode = "raw" | "transactional";

const FIRST = "a=1 b=2 d=3 e=4";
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

const drawMix = (story: Story): Mix => ({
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
    this.caller = caller;
    this.prefix = Key(`e${story.id}/`);
    this.options = { signal: caller.signal, timeoutMs: TIMEOUT_MS };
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
const healthy = (caller: Caller, mix: Mix): Clients =>
  new Clients(
    { ...caller, ports: caller.story.connection.ports, signal: new Ending(), closed: new Ending() },
    mix,
  );

export type Row = (mix: Mix) => Operation;

/** `isAtomic`: after a failure the contents are the first, unless it is `undetermined`. */
function operation(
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

const backUp = (c: Clients, mode: Mode, fields: object = {}): ReturnType<typeof takeBackup> => {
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

const text = (value: Uint8Array | undefined): string => (value ? keyFromBytes(value) : "none");

function transaction(
  name: string,
  result: unknown,
  after: string,
  body: (t: Transaction, c: Clients) => Promise<unknown>,
): Row {
  const run = async (c: Clients): Promise<unknown> => {
    await leaveLocks(c);
    return c.txn.transaction((t) => body(t, c), { ...c.options, ...c.mix.commit });
  };
  return operation("transactional", name, result, after, run, true);
}

/**
 * The locks of a client that has died in its commit, on `a` and `d`. They keep the first values.
 */
async function leaveLocks(
  { caller: { story }, prefix, mix }: Clients,
  kind = mix.locks,
): Promise<void> {
  if (kind === undefined) return;
  const [primaryLock, other] = [Key(`${prefix}a`), Key(`${prefix}d`)];
  const [startVersion, useAsyncCommit] = [await story.timestamp(), kind === "async"];
  for (const key of kind === "no primary" ? [other] : [primaryLock, other]) {
    const value = bytesOf(
      kind === "committed" || useAsyncCommit ? (key === other ? "3" : "1") : "9",
    );
    const mutations = [Mutation.make({ op: Op.Put, key, value })];
    const secondaries = useAsyncCommit && key !== other ? [other] : [];
    await story.send(key, "KvPrewrite", {
      mutations,
      primaryLock,
      startVersion,
      lockTtl: 1,
      useAsyncCommit,
      secondaries,
    });
  }
  const fields = { keys: [primaryLock], startVersion, commitVersion: await story.timestamp() };
  if (kind === "committed") await story.send(primaryLock, "KvCommit", fields);
  await story.sleep(5);
}

/** The backup is taken without errors. */
async function restore(c: Clients, mode: Mode): Promise<string> {
  const { story } = c.caller;
  const clean = healthy(c.caller, c.mix);
  const chain = await backUp(clean, mode, { verify: false });
  const addPrefix = Key(`r${story.id}/${story.faults}/`);
  const key = `${addPrefix}${c.prefix}b`;
  const resume = c.mix.target === "resumed";
  const replace = c.mix.target === "replaced" && mode !== "raw";
  // A first run that was interrupted, or other contents.
  if (resume || replace)
    await (mode === "raw" ? clean.raw : clean.txn).put(key, resume ? "2" : "9");
  await restoreBackup(c.run(), { chain, addPrefix, verify: story.oneIn(2), resume, replace });
  return clean.contents(mode, addPrefix);
}

const onBoth = (mode: Mode): Row[] => {
  const of = (c: Clients): RawClient | TxnClient => (mode === "raw" ? c.raw : c.txn);
  const reading = async (c: Clients): Promise<object> => {
    if (mode === "raw") return c.options;
    await leaveLocks(c);
    return { ...c.options, ...c.mix.read };
  };
  return [
    operation(mode, "get", "3", FIRST, async (c) =>
      text(await of(c).get(`${c.prefix}d`, await reading(c))),
    ),
    operation(mode, "batchGet", FIRST, FIRST, async (c) =>
      c.list(of(c).batchGet(c.keys("abdef"), await reading(c))),
    ),
    operation(mode, "scans", `${FIRST} e=4 d=3 b=2`, FIRST, async (c) => {
      const options = { ...(await reading(c)), prefix: c.prefix };
      return `${await c.list(of(c).scan(options))} ${await c.list(of(c).scan({ ...options, reverse: true, limit: 3 }))}`;
    }),
    operation(mode, "put and delete", undefined, "b=2 d=5 e=4", async (c) => {
      await of(c).put(`${c.prefix}d`, "5", c.options);
      await of(c).delete(`${c.prefix}a`, c.options);
    }),
    operation(mode, "backup", 4, FIRST, async (c) => {
      await reading(c);
      const [backup] = await backUp(c, mode);
      if (c.caller.story.oneIn(2))
        c.caller.story.expect("keys left out", (await keysLeftOut(c.run(), backup)).length, 0);
      return backup.files.reduce((sum, { puts }) => sum + puts, 0);
    }),
    operation(mode, "restore", FIRST, FIRST, (c) => restore(c, mode)),
  ];
};

const OPERATIONS: readonly Row[] = [
  ...onBoth("raw"),
  ...onBoth("transactional"),
  operation("raw", "batch writes", undefined, "b=5 f=6", async (c) => {
    await c.raw.batchPut(
      c.keys("bf").map((key, i) => [key, String(5 + i)] as const),
      c.options,
    );
    await c.raw.batchDelete(c.keys("ade"), c.options);
  }),
  operation("raw", "deleteRange", undefined, "a=1 e=4", (c) =>
    c.raw.deleteRange(`${c.prefix}b`, `${c.prefix}e`, c.options),
  ),
  operation(
    "raw",
    "compareAndSwap",
    true,
    "a=5 b=2 d=3 e=4",
    async (c) => (await c.raw.compareAndSwap(`${c.prefix}a`, "1", "5", c.options)).swapped,
  ),
  operation("transactional", "deleteRange", 2, "a=1 e=4", (c) =>
    c.txn.deleteRange({
      ...c.options,
      start: `${c.prefix}b`,
      end: `${c.prefix}e`,
      ...c.mix.commit,
    }),
  ),
  operation("transactional", "GC", true, FIRST, async (c) => {
    const { story, ports, signal } = c.caller;
    await leaveLocks(c, c.mix.locks ?? "undecided");
    const round = await collect(
      libraryOf(story.world, ports).cluster,
      { lifeTimeMs: 0, intervalMs: 0, longestMs: 1e6 },
      signal,
    );
    return round?.points.garbage === round?.target && round!.cleared > 0;
  }),
  transaction("one region", "1", "a=1 b=1 d=3 e=4", async (t, c) => {
    const value = text(await t.get(`${c.prefix}a`));
    await t.put(`${c.prefix}b`, value);
    return value;
  }),
  transaction("two regions", FIRST, "a=5 b=2 e=4 f=6", async (t, c) => {
    const found = await c.list(t.scan({ prefix: c.prefix }));
    await t.put(`${c.prefix}a`, "5");
    await t.delete(`${c.prefix}d`);
    await t.insert(`${c.prefix}f`, "6");
    return found;
  }),
];

export const clientErrors: Part = (world) =>
  transactionStories(world, (story) =>
    tellErrors(story, story.oneOf(OPERATIONS)(drawMix(story)), ERRORS),
  );
