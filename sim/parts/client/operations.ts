/** The part `client-errors`: each story draws one of these operations. */
import { Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { keysLeftOut } from "../../../backup/core/coverage.ts";
import { restoreBackup } from "../../../backup/core/restore.ts";
import { collect } from "../../../client/core/gc/collector.ts";
import type { RawClient } from "../../../client/core/raw/raw-client.ts";
import type { Transaction } from "../../../client/core/txn/transaction.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { Mutation, Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { libraryOf } from "../../workloads/library.ts";
import { bytesOf } from "../../workloads/protocol/round.ts";
import type { Part } from "../part.ts";
import { transactionStories } from "../transactions/stories.ts";
import {
  backUp,
  type Clients,
  drawVariant,
  INITIAL_CONTENTS,
  faultFreeClients,
  type Mode,
  operation,
  type OperationFactory,
} from "./clients.ts";
import { ERRORS } from "./errors.ts";
import { tellErrors } from "./injection.ts";
import { precondition } from "../../checkers/preconditions.ts";
import { hasLiveLockOutside } from "./live-locks.ts";

/** Longer than any lock lives without a heartbeat. */
const LOCKS_EXPIRE_MS = 21_000;

const text = (value: Uint8Array | undefined): string => (value ? keyFromBytes(value) : "none");

function transaction(
  name: string,
  result: unknown,
  after: string,
  body: (t: Transaction, c: Clients) => Promise<unknown>,
): OperationFactory {
  const run = async (c: Clients): Promise<unknown> => {
    await leaveLocks(c);
    return c.txn.transaction((t) => body(t, c), { ...c.options, ...c.variant.commit });
  };
  return operation("transactional", name, result, after, run, true);
}

/**
 * The locks of a client that has died in its commit, on `a` and `d`. They keep the first values.
 */
async function leaveLocks(
  { caller: { story }, prefix, variant }: Clients,
  kind = variant.locks,
): Promise<void> {
  if (kind === undefined) return;
  const [primaryLock, other] = [Key(`${prefix}a`), Key(`${prefix}d`)];
  const [startVersion, useAsyncCommit] = [await story.timestamp(), kind === "async"];
  for (const key of kind === "no primary" ? [other] : [primaryLock, other]) {
    const value = bytesOf(
      kind === "committed" || useAsyncCommit ? (key === other ? "3" : "1") : "9",
    );
    const [mutations, secondaries] = [
      [Mutation.make({ op: Op.Put, key, value })],
      useAsyncCommit && key !== other ? [other] : [],
    ];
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
  const faultFree = faultFreeClients(c.caller, c.variant);
  const chain = await backUp(faultFree, mode, { verify: false });
  const addPrefix = Key(`r${story.id}/${story.faults}/`);
  const key = `${addPrefix}${c.prefix}b`;
  const [resume, replace] = [
    c.variant.restoreTarget === "resumed",
    c.variant.restoreTarget === "replaced" && mode !== "raw",
  ];
  // A first run that was interrupted, or other contents.
  if (resume || replace)
    await (mode === "raw" ? faultFree.raw : faultFree.txn).put(key, resume ? "2" : "9");
  await restoreBackup(c.backupRun(), { chain, addPrefix, verify: story.oneIn(2), resume, replace });
  return faultFree.contents(mode, addPrefix);
}

const onBoth = (mode: Mode): OperationFactory[] => {
  const of = (c: Clients): RawClient | TxnClient => (mode === "raw" ? c.raw : c.txn);
  const reading = async (c: Clients): Promise<object> => {
    if (mode === "raw") return c.options;
    await leaveLocks(c);
    return { ...c.options, ...c.variant.read };
  };
  return [
    operation(mode, "get", "3", INITIAL_CONTENTS, async (c) =>
      text(await of(c).get(`${c.prefix}d`, await reading(c))),
    ),
    operation(mode, "batchGet", INITIAL_CONTENTS, INITIAL_CONTENTS, async (c) =>
      c.format(of(c).batchGet(c.keys("abdef"), await reading(c))),
    ),
    operation(mode, "scans", `${INITIAL_CONTENTS} e=4 d=3 b=2`, INITIAL_CONTENTS, async (c) => {
      const options = { ...(await reading(c)), prefix: c.prefix };
      return `${await c.format(of(c).scan(options))} ${await c.format(of(c).scan({ ...options, reverse: true, limit: 3 }))}`;
    }),
    operation(mode, "put and delete", undefined, "b=2 d=5 e=4", async (c) => {
      await of(c).put(`${c.prefix}d`, "5", c.options);
      await of(c).delete(`${c.prefix}a`, c.options);
    }),
    operation(mode, "backup", 4, INITIAL_CONTENTS, async (c) => {
      await reading(c);
      const [backup] = await backUp(c, mode);
      if (c.caller.story.oneIn(2))
        c.caller.story.expect(
          "keys left out",
          (await keysLeftOut(c.backupRun(), backup)).length,
          0,
        );
      return backup.files.reduce((sum, { puts }) => sum + puts, 0);
    }),
    operation(mode, "restore", INITIAL_CONTENTS, INITIAL_CONTENTS, (c) => restore(c, mode)),
  ];
};

const OPERATIONS: readonly OperationFactory[] = [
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
      ...c.variant.commit,
    }),
  ),
  operation("transactional", "GC", true, INITIAL_CONTENTS, async (c) => {
    const { story, ports, signal } = c.caller;
    // An earlier story may have left live locks, which would rightly hold the safe point back.
    if (story.faults === 1) await story.sleep(LOCKS_EXPIRE_MS);
    const isAlone = !hasLiveLockOutside(story.world, c.prefix);
    precondition(story.world, "story of GC", "the locks of other stories have expired", isAlone);
    await leaveLocks(c, c.variant.locks ?? "undecided");
    const round = await collect(
      libraryOf(story.world, ports).cluster,
      { lifeTimeMs: 0, intervalMs: 0, longestMs: 1e6 },
      signal,
    );
    return !isAlone || (round?.points.garbage === round?.target && round!.cleared > 0);
  }),
  transaction("one region", "1", "a=1 b=1 d=3 e=4", async (t, c) => {
    const value = text(await t.get(`${c.prefix}a`));
    await t.put(`${c.prefix}b`, value);
    return value;
  }),
  transaction("two regions", INITIAL_CONTENTS, "a=5 b=2 e=4 f=6", async (t, c) => {
    const found = await c.format(t.scan({ prefix: c.prefix }));
    await t.put(`${c.prefix}a`, "5");
    await t.delete(`${c.prefix}d`);
    await t.insert(`${c.prefix}f`, "6");
    return found;
  }),
];

export const clientErrors: Part = (world) =>
  transactionStories(world, (story) =>
    tellErrors(story, story.oneOf(OPERATIONS)(drawVariant(story)), ERRORS),
  );
