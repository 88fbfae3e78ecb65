/** Copies values that expire by watches, backups and flashback. None may change an expiry. */
import { Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { takeBackup } from "../../../engine/client/backup/backup.ts";
import { type Chain, openChain, readChain } from "../../../engine/client/backup/chain.ts";
import { followBackup } from "../../../engine/client/backup/follow.ts";
import { GcBarrier } from "../../../engine/client/backup/pd-calls.ts";
import { chainAt, logExtent } from "../../../engine/client/backup/point-in-time.ts";
import type { Run } from "../../../engine/client/backup/ports.ts";
import { restoreBackup } from "../../../engine/client/backup/restore.ts";
import type { Contents, SeenValue } from "../../checkers/application.ts";
import { RESTORED_PREFIX } from "../../checkers/backups.ts";
import { unlessExpired } from "../../checkers/expiry.ts";
import { pick, type Random } from "../../base/random.ts";
import { crcDigest, Volume } from "../backup/directory.ts";
import { simulatedRun } from "../backup/host.ts";
import { flashbackRange, flashBackTo } from "../flashback.ts";
import { holdGc } from "../gc-hold.ts";
import { failureOf, PATIENCE } from "../library.ts";
import {
  type Application,
  contentsOf,
  keyRange,
  type Operation,
  prefixRange,
  scanAll,
  seenOf,
  SESSIONS,
} from "./application.ts";
import { put } from "./expiry.ts";

const GC_TTL_SECONDS = 2;
const FOLLOW_MS = 1500;

const liveAt = (contents: Contents, timestamp: bigint): Contents =>
  new Map([...contents].filter(([, seen]) => unlessExpired(seen, timestamp) !== undefined));

export const runOf = ({ world, ports }: Application, volume: Volume, random: Random): Run =>
  simulatedRun(world, ports, volume, random, GC_TTL_SECONDS, "none");

/** Writes while `work` runs. */
async function withWrites(
  application: Application,
  random: Random,
  work: Promise<void>,
): Promise<void> {
  const write = async (): Promise<void> => {
    for (let i = 0; i < 3; i++) await application.sleep(200).then(() => put(application, random));
  };
  const writing = failureOf(write());
  await work.finally(() => writing);
}

/** A cache that drops each value at its `expiresAtMs` equals the database after every event. */
async function keepCache(application: Application): Promise<void> {
  const { txn, ports } = application;
  const untilMs = ports.clock.nowMs() + FOLLOW_MS / 2;
  const from = await application.now();
  const cache = new Map<Key, SeenValue>();
  const options = { from, snapshot: true, progress: true, holdMs: GC_TTL_SECONDS * 1000 };
  const events = txn.watch({ ...SESSIONS, ...options, timeoutMs: PATIENCE.timeoutMs });
  for await (const { commitTs, changes } of events) {
    for (const { value, previous, ...change } of changes) {
      const key = keyFromBytes(change.key);
      if (value === undefined) cache.delete(key);
      else cache.set(key, seenOf({ ...change, value: value.slice() }));
      const old = { range: keyRange(key), contents: contentsOf(key, previous) };
      if (commitTs > from)
        application.observed({
          ...old,
          what: "the previous value of a change",
          timestamp: commitTs - 1n,
        });
    }
    const contents = liveAt(cache, commitTs);
    application.observed({
      what: "a watched cache",
      range: SESSIONS,
      contents,
      timestamp: commitTs,
    });
    if (changes.length === 0 && ports.clock.nowMs() >= untilMs) return;
  }
}

export const watch: Operation = (application, random) =>
  withWrites(application, random, keepCache(application));

/** A full backup, and an incremental one on top of it. */
export const backUp: Operation = async (application, random) => {
  const volume = new Volume();
  const [full, incremental] = [volume.directory("full"), volume.directory("incremental")];
  for (const directory of [full, incremental]) {
    await put(application, random);
    const bases = directory === full ? [] : [full];
    const request = { directory, bases, range: SESSIONS, resume: false, verify: true };
    await takeBackup(runOf(application, volume, random), request);
  }
  const chain = await openChain(incremental, [], crcDigest);
  await restore(application, runOf(application, volume, random), chain, chain[0].timestamp);
};

export const backUpLog: Operation = async (application, random) => {
  const volume = new Volume();
  const directory = volume.directory("backup");
  const following = runOf(application, volume, random);
  void application.ports.clock.sleep(FOLLOW_MS, following.stop).then(() => following.stop.abort());
  const request = { directory, range: SESSIONS, bases: [], verify: false, flushIntervalMs: 0 };
  const ignore = (): void => undefined;
  const listeners = { onStatus: ignore, onGap: ignore, onRetry: ignore };
  await withWrites(application, random, followBackup(following, { ...request, ...listeners }));
  const run = runOf(application, volume, random);
  const chain = await openChain(directory, [], crcDigest);
  const log = await logExtent(run, chain[0]);
  const scratch = volume.directory("scratch");
  const point = await chainAt(run, { chain, log, timestamp: log.to, range: SESSIONS, scratch });
  if (point.gaps.length === 0) await restore(application, run, point.chain, log.to);
};

export async function readBackup(
  application: Application,
  chain: Chain,
  range: KeyRange,
  timestamp: bigint,
): Promise<void> {
  const saved = new Map<Key, SeenValue>();
  for await (const chunk of readChain(chain, range, crcDigest)) {
    for (const { key, value, expiresAt } of chunk)
      saved.set(key, seenOf({ value: value!.slice(), expiresAtMs: expiresAt }));
  }
  const contents = liveAt(saved, timestamp);
  application.observed({ what: "a backup", range, contents, timestamp });
}

async function restore(
  application: Application,
  run: Run,
  chain: Chain,
  timestamp: bigint,
): Promise<void> {
  await readBackup(application, chain, SESSIONS, timestamp);
  const addPrefix = Key(`${RESTORED_PREFIX}${application.nextId()}/`);
  await restoreBackup(run, { chain, addPrefix, resume: false, verify: true });
  await readCopy(application, "a restore", SESSIONS, timestamp, addPrefix);
}

/** The copy has the values of `range` at `versionsUpTo`, without those that have expired since. */
export async function readCopy(
  application: Application,
  what: string,
  range: KeyRange,
  versionsUpTo: bigint,
  prefix: string,
): Promise<void> {
  const snapshot = await application.txn.snapshot(undefined, PATIENCE);
  const found = await scanAll(snapshot, prefixRange(prefix + range.start));
  const contents = new Map([...found].map(([key, seen]) => [Key(key.slice(prefix.length)), seen]));
  application.observed({ what, range, contents, timestamp: snapshot.timestamp, versionsUpTo });
}

/** On keys of its own, because a flashback rolls back the locks of committed transactions too. */
export const flashBack: Operation = async (application, random) => {
  const { world, ports, cluster, txn } = application;
  const name = application.nextId();
  const range = flashbackRange(world, name);
  const writeAll = (): Promise<void> =>
    txn.transaction(async (t) => {
      for (const suffix of "abc") {
        const expireInMs = pick(random, [undefined, 1, 100, 3000]);
        await application.write(t, "put", Key(range.start + suffix), expireInMs, random);
      }
    }, PATIENCE);
  await writeAll();
  const version = await application.now();
  try {
    await holdGc(world, cluster, name, version - 1n);
    await writeAll();
    await flashBackTo({ world, name, ports, cluster, txn }, version);
  } finally {
    await new GcBarrier(runOf(application, new Volume(), random), cluster, name, version).release();
  }
  await readCopy(application, "a flashback", range, version, "");
};
