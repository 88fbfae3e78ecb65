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
import type { Version } from "../../storage/lsm/types.ts";
import type { TableMeta } from "../../storage/table/types.ts";
import { tableCount } from "../space/table-walk.ts";
import { tablesAt, totalBytes } from "../../storage/lsm/version.ts";
import { readSample, sampleCount, sampleReadAhead } from "../../storage/table/sampling.ts";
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
/** A draw examines at most so many tables. */
const EXAMINED_TABLES = 256;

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
  const share = next(seeded(`${turn.seed}/${turn.gc.safePoint}/${probes.drawn}`));
  const { version } = turn.storage.tree;
  const table = mayHaveGarbage(turn) ? tableAt(version, share.value / 2 ** 32) : undefined;
  const counted = { ...probes, drawn: probes.drawn + 1 };
  if (table === undefined || table.entries === 0) return counted;
  const i = below(share.prng, sampleCount(table)).value;
  const read = tryRead(turn, "sampling", WAITER, (view) =>
    readSample(view, sampleReadAhead(), table, i, () => 0),
  );
  if (read.type === "pending") return undefined;
  if (read.type === "corrupt" || read.value === undefined) return counted;
  const from = keyOfVersion(read.value.key);
  return decodeKey(from) === undefined ? counted : { ...counted, from };
}

/** Whether the tables may have any. Garbage in the memtable is found by the round. */
function mayHaveGarbage(turn: GcTurn): boolean {
  const stack = turn.data.current();
  if (tableCount(stack.version.levels.write) > EXAMINED_TABLES) return true;
  return tableCount(candidatesIn(stack, EVERYWHERE, turn.gc).stack.version.levels.write) > 0;
}

/** The table after this share of the bytes. A long level is taken as groups of equal size. */
function tableAt(version: Version, share: number): TableMeta | undefined {
  const levels = (["write", "default"] as const).flatMap((cf) =>
    version.sums[cf].map(({ bytes }, level) => ({ bytes, run: tablesAt(version, cf, level) })),
  );
  let offset = share * levels.reduce((sum, { bytes }) => sum + bytes, 0);
  const level = levels.find(({ bytes }) => (offset -= bytes) < 0);
  if (level === undefined) return undefined;
  const { run, bytes } = level;
  const groups = Math.ceil(run.length / EXAMINED_TABLES);
  const position = (1 + offset / bytes) * groups;
  const startOf = (group: number): number => Math.floor((Math.floor(group) * run.length) / groups);
  const tables = run.slice(startOf(position), startOf(position + 1));
  let within = (position % 1) * totalBytes(tables);
  return tables.find(({ size }) => (within -= size) < 0);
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
