/** Backs up and restores the specification's keys. A backup enters the history as a read. */
import { Key, keyFromBytes, prefixEnd } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { takeBackup } from "../../backup/core/backup.ts";
import { type Chain, openChain } from "../../backup/core/chain.ts";
import { followBackup } from "../../backup/core/follow.ts";
import { chainAt, logExtent } from "../../backup/core/point-in-time.ts";
import type { Run } from "../../backup/core/ports.ts";
import { restoreBackup } from "../../backup/core/restore.ts";
import { pick, type Random } from "../base/random.ts";
import { RESTORED_PREFIX } from "../checkers/backups.ts";
import type { World } from "../kernel/world.ts";
import { KEYS, ROOT, selectionOf } from "../specification/arguments.ts";
import { type Caller, ignore } from "../specification/caller.ts";
import { writeAlone } from "../specification/client-calls.ts";
import type { Pair } from "../specification/history.ts";
import { agree, isExpired, show } from "../specification/model.ts";
import { pairOf } from "../specification/reads.ts";
import { crcDigest, readChain, Volume } from "./backup/directory.ts";
import { markOf, simulatedRun } from "./backup/host.ts";
import type { ClientContext } from "./definition.ts";
import { type Library, PATIENCE } from "./library.ts";

/** A caller that can also make the calls of tools. */
export interface User extends Library {
  readonly world: World;
  readonly context: ClientContext;
  readonly caller: Caller;
}

const GC_TTL_SECONDS = 2;
const FOLLOW_MS = 1500;
const RANGE: KeyRange = { start: Key(`${ROOT}a/`), end: prefixEnd(Key(`${ROOT}c/`)) };

export const runOf = ({ world, cluster }: User, volume: Volume, random: Random): Run =>
  simulatedRun(world, cluster.ports, volume, random, GC_TTL_SECONDS, "none");

const put = ({ caller }: User, random: Random): Promise<void> =>
  writeAlone(caller, pick(random, KEYS), pick(random, [1, 300]), {
    expireInMs: pick(random, [undefined, 100, 1000, 5000]),
    ...PATIENCE,
  });

/** A full backup, and an incremental one on top of it. */
export async function backUp(user: User, random: Random): Promise<void> {
  const volume = new Volume();
  const [full, incremental] = [volume.directory("full"), volume.directory("incremental")];
  for (const directory of [full, incremental]) {
    await put(user, random);
    const bases = directory === full ? [] : [full];
    const request = { directory, bases, range: RANGE, resume: false, verify: true };
    await takeBackup(runOf(user, volume, random), { ...request, mark: markOf(user.world) });
  }
  const chain = await openChain(incremental, [], crcDigest);
  await restore(user, runOf(user, volume, random), chain, chain[0].timestamp);
}

export async function backUpLog(user: User, random: Random): Promise<void> {
  const { host } = user.caller;
  const volume = new Volume();
  const directory = volume.directory("backup");
  const following = runOf(user, volume, random);
  void host.sleep(FOLLOW_MS, following.stop).then(() => following.stop.abort());
  const request = { directory, range: RANGE, bases: [], verify: false, flushIntervalMs: 0 };
  const listeners = { onStatus: () => {}, onGap: () => {}, onRetry: () => {} };
  const writes = [200, 400, 600].map((ms) =>
    host.sleep(ms, undefined).then(() => put(user, random).catch(ignore)),
  );
  await followBackup(following, { ...request, ...listeners, mark: markOf(user.world) }).finally(
    () => Promise.all(writes),
  );
  const run = runOf(user, volume, random);
  const chain = await openChain(directory, [], crcDigest);
  const log = await logExtent(run, chain[0]);
  const scratch = volume.directory("scratch");
  const point = await chainAt(run, { chain, log, timestamp: log.to, range: RANGE, scratch });
  if (point.gaps.length === 0) await restore(user, run, point.chain, log.to);
}

export async function readBackup(
  { caller }: User,
  chain: Chain,
  range: KeyRange,
  ts: bigint,
): Promise<readonly Pair[]> {
  const saved: Pair[] = [];
  for await (const chunk of readChain(chain, range, crcDigest)) {
    for (const { key, value, expiresAt = 0 } of chunk)
      saved.push({ key, value: keyFromBytes(value!), expiresAtMs: expiresAt });
  }
  const seen = saved.filter((pair) => !isExpired(pair, ts) && !pair.key.endsWith("probe"));
  caller.history.add({ type: "read", what: "a backup", at: { ts }, has: selectionOf(range), seen });
  return seen;
}

/** The copy has the values of the backup, without those that have expired since. */
async function restore(user: User, run: Run, chain: Chain, ts: bigint): Promise<void> {
  const saved = await readBackup(user, chain, RANGE, ts);
  const prefix = Key(`${RESTORED_PREFIX}${user.caller.nextId()}/`);
  await restoreBackup(run, { chain, addPrefix: prefix, resume: false, verify: true });
  const snapshot = await user.txn.snapshot(undefined, PATIENCE);
  const found: Pair[] = [];
  for await (const pair of snapshot.scan({ prefix, ...PATIENCE }))
    found.push(pairOf({ ...pair, key: pair.key.subarray(prefix.length) }));
  const live = saved.filter((pair) => !isExpired(pair, snapshot.timestamp));
  user.caller.expect(agree(found, live), "a restore", `has ${show(found)} for ${show(live)}`);
}
