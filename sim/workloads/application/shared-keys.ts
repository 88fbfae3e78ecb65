/** Operations in which several features write the same keys. */
import { Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { Backoff } from "../../../engine/client/backoff.ts";
import { takeBackup } from "../../../engine/client/backup/backup.ts";
import { openChain } from "../../../engine/client/backup/chain.ts";
import { GcBarrier } from "../../../engine/client/backup/pd-calls.ts";
import type { Directory } from "../../../engine/client/backup/ports.ts";
import { REPEATABLE } from "../../../engine/client/cluster.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import { ImportRequest, Mutation } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { transactionAuthors } from "../../checkers/authors.ts";
import { below, between, pick, type Random } from "../../base/random.ts";
import { crcDigest, Volume } from "../backup/directory.ts";
import { commitRest, flashbackRange, flashBackTo } from "../flashback.ts";
import { holdGc } from "../gc-hold.ts";
import { libraryOf, PATIENCE } from "../library.ts";
import { withSharedLocks } from "../shared-locks.ts";
import {
  anyMode,
  type Application,
  contentsOf,
  keyRange,
  type Operation,
  scanAll,
} from "./application.ts";
import { readBackup, readCopy, runOf } from "./copies.ts";

/** The keys of other workloads that only transactions write, at any isolation level. */
const FOREIGN = /^(list|register|set|unique|counter|rows|bank|0\/parent|app\/(session|row))\//;
const RECENT_TRANSACTIONS = 8;

/** Holds a shared or an exclusive lock on a key that another workload has just written. */
export const lockForeignKey: Operation = async (application, random) => {
  const keys = [...transactionAuthors(application.world).values()]
    .slice(-RECENT_TRANSACTIONS)
    .flatMap(({ writes }) => [...writes.keys()].filter((key) => FOREIGN.test(key)));
  if (keys.length > 0) await lock(application, pick(random, keys), random);
};

/** Nobody may change the key between its lock and the commit. */
async function lock(application: Application, key: Key, random: Random): Promise<void> {
  const { world, ports, name } = application;
  const isShared = below(random, 2) === 0;
  const { txn } = isShared
    ? libraryOf(
        world,
        withSharedLocks(ports, (one) => one === key),
      )
    : application;
  const mode = { pessimistic: true, asyncCommit: false, onePC: false, lockTtlMs: 300 };
  const { result, commitTs = 0n } = await txn.transactionWithCommitTs(
    async (t) => {
      await application.write(t, "put", Key(`app/primary/${name}`), undefined, random);
      const value = await t.getForUpdate(key, PATIENCE);
      await application.sleep(below(random, 50));
      return { value, startTs: t.startTs };
    },
    { ...mode, ...PATIENCE },
  );
  application.observed({
    what: isShared ? "a shared lock" : "a lock",
    range: keyRange(key),
    contents: contentsOf(key, result.value),
    // It was read between these two, and may have expired at any time.
    timestamp: result.value === undefined ? commitTs : result.startTs,
    versionsUpTo: commitTs,
  });
}

const STEPS = [
  "put",
  "put",
  "import",
  "lock",
  "deleteRange",
  "flashback",
  "backup",
  "backup",
] as const;

/**
 * Changes two keys by one feature after another, and reads them after each. An import or a
 * flashback must not run beside a transaction, so the first failure ends the use of these keys.
 */
export const mixWriters: Operation = async (application, random) => {
  const { world, ports, cluster, txn } = application;
  const name = application.nextId();
  const caller = { world, name, ports, cluster, txn };
  const range = flashbackRange(world, name);
  const volume = new Volume();
  const backups: Directory[] = [];
  const versions = [await application.now()];
  const steps: Record<(typeof STEPS)[number], (key: Key) => Promise<unknown>> = {
    put: (key) =>
      txn.transaction(
        (t) => application.write(t, "put", key, pick(random, [undefined, 20, 3000]), random),
        anyMode(random),
      ),
    import: (key) => commitRest(caller).then(() => importValue(application, key)),
    lock: (key) => lock(application, key, random),
    deleteRange: () => txn.deleteRange({ ...range, ...anyMode(random) }),
    async flashback() {
      const version = pick(random, versions);
      await flashBackTo(caller, version);
      await readCopy(application, "a flashback", range, version, "");
    },
    async backup() {
      const directory = volume.directory(String(backups.length));
      const request = { directory, bases: backups.slice(-1), range, resume: false, verify: false };
      await takeBackup(runOf(application, volume, random), request);
      backups.push(directory);
      const chain = await openChain(directory, [], crcDigest);
      await readBackup(application, chain, range, chain[0].timestamp);
    },
  };
  try {
    await holdGc(world, cluster, name, versions[0]! - 1n);
    for (let left = between(random, 4, 10); left > 0 && world.phase === "safety"; left--) {
      const step = versions.length === 1 ? "put" : pick(random, STEPS);
      await steps[step](Key(range.start + pick(random, ["a", "a", "b"])));
      const snapshot = await txn.snapshot(undefined, PATIENCE);
      const contents = await scanAll(snapshot, { ...range, reverse: below(random, 2) === 0 });
      const { timestamp } = snapshot;
      application.observed({ what: `a scan after ${step}`, range, contents, timestamp });
      versions.push(timestamp);
    }
  } finally {
    await new GcBarrier(runOf(application, volume, random), cluster, name, versions[0]!).release();
  }
};

async function importValue(application: Application, key: Key): Promise<void> {
  const { cluster, ports } = application;
  const mutations = [Mutation.make({ key, value: keyToBytes(Key(application.nextId())) })];
  const commitVersion = await application.now();
  const backoff = new Backoff(ports, PATIENCE.timeoutMs, undefined);
  const { error } = await cluster.send(backoff, key, REPEATABLE, (context) => ({
    method: "KvImport",
    request: ImportRequest.make({ mutations, commitVersion, context }),
  }));
  if (error !== "") throw new ClientError("refused", error);
}
