/**
 * A round begins at the first key, so a store that restarts often would never reach the last ones.
 * After a start it therefore sweeps from keys that are drawn in proportion to their size on disk,
 * and goes on from each for as long as it finds much garbage.
 */
import { type Key, keyAfter } from "../../base/bytes.ts";
import { below, next, seeded } from "../../base/prng.ts";
import { EVERYWHERE } from "../../base/range.ts";
import { decodeKey, keyOfVersion } from "../../mvcc/keys.ts";
import type { Swept } from "../../mvcc/sweep.ts";
import { isInitialized } from "../../region/descriptor.ts";
import { isWaiting, tryRead } from "../../region/try-read.ts";
import { totalBytes } from "../../storage/lsm/version.ts";
import { readSample, sampleCount } from "../../storage/table/sampling.ts";
import { ReadAhead } from "../../storage/table/stream.ts";
import { sweepBatch } from "./batch.ts";
import { candidatesIn } from "./candidates.ts";
import type { Probes } from "./state.ts";
import type { GcTurn } from "./turn.ts";

/** If a third of the bytes is garbage, so many probes all miss it in 4 of 100 starts. */
const PROBES = 8;
/** A batch has much garbage if it deletes this share of its records. */
const GARBAGE_SHARE = 1 / 8;
/** A value outside its write record counts as so many records. */
const LONG_VALUE_WEIGHT = 16;
/** Space reclamation waits for its samples under the id 0. */
const WAITER = 1;

export function startProbes(turn: GcTurn): void {
  const { drawn = 0, from, hasFoundGarbage = false } = turn.gc.probes ?? {};
  turn.gc = { ...turn.gc, probes: { left: PROBES, drawn, from, hasFoundGarbage } };
}

export function tickProbes(turn: GcTurn, before: Probes): void {
  const probes = before.from === undefined ? withDrawnKey(turn, before) : before;
  if (probes === undefined) return;
  turn.gc = { ...turn.gc, probes };
  const batch = probes.from === undefined ? undefined : sweepFrom(turn, probes.from);
  if (batch === "pending") return;
  const after =
    batch !== undefined && hasMuchGarbage(batch)
      ? { ...probes, from: batch.next, hasFoundGarbage: true }
      : { ...probes, from: undefined, left: probes.left - 1 };
  turn.gc = { ...turn.gc, probes: after.left > 0 ? after : undefined };
  // A restart would lose the deletes.
  if (after.left === 0 && after.hasFoundGarbage) turn.wantsFreeze = true;
}

/** Undefined while the read waits for the disk. `from` stays unset if the entry is no version. */
function withDrawnKey(turn: GcTurn, probes: Probes): Probes | undefined {
  if (isWaiting(turn, "sampling", WAITER)) return undefined;
  const { levels } = turn.storage.tree.version;
  const { version } = candidatesIn(turn.data.current(), EVERYWHERE, turn.gc).stack;
  // Garbage in the memtable is found by the round.
  const hasCandidates = version.levels.write.some((run) => run.length > 0);
  const tables = hasCandidates ? [...levels.write.flat(), ...levels.default.flat()] : [];
  const share = next(seeded(`${turn.seed}/${turn.gc.safePoint}/${probes.drawn}`));
  let offset = (share.value / 2 ** 32) * totalBytes(tables);
  const table = tables.find(({ size }) => (offset -= size) < 0);
  const counted = { ...probes, drawn: probes.drawn + 1 };
  if (table === undefined || table.entries === 0) return counted;
  const i = below(share.prng, sampleCount(table)).value;
  const read = tryRead(turn, "sampling", WAITER, (view) =>
    readSample(view, new ReadAhead(), table, i, () => 0),
  );
  if (read.type === "pending") return undefined;
  if (read.type === "corrupt" || read.value === undefined) return counted;
  const from = keyOfVersion(read.value.key);
  return decodeKey(from) === undefined ? counted : { ...counted, from };
}

function sweepFrom(turn: GcTurn, start: Key): Swept | "pending" | undefined {
  const [replica] = turn.replicas.overlapping(start, keyAfter(start));
  if (replica === undefined || !isInitialized(replica.region) || replica.damaged !== undefined)
    return undefined;
  const { collection, space } = turn.storeConfig;
  const limit = collection.sweepRecords * space.gcSpeedup;
  const read = sweepBatch(turn, { start, end: replica.region.endKey }, turn.gc, limit);
  if (read.type === "pending") return "pending";
  return read.type === "value" ? read.value : undefined;
}

function hasMuchGarbage({ operations, looked }: Swept): boolean {
  let weight = 0;
  for (const { cf } of operations) weight += cf === "default" ? LONG_VALUE_WEIGHT : 1;
  return weight > GARBAGE_SHARE * looked;
}
