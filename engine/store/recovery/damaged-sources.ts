/**
 * Quarantined replicas in unsafe recovery. Such a replica reports its intact and its damaged ranges
 * separately. It supplies a damaged range only if no other replica has it, and then gives up only
 * what cannot be read.
 */
import { assert } from "../../base/assert.ts";
import { isEncodedKey } from "../../base/memcomparable.ts";
import { gapsIn, keyRangeOf } from "../../base/range-set.ts";
import { hullOf, isEmptyRange, type KeyRange, within } from "../../base/range.ts";
import { keyOfVersion, wholeKeysOf } from "../../mvcc/keys.ts";
import { NO_EMPTY_RANGES } from "../../mvcc/read/empty-ranges.ts";
import { MvccReader } from "../../mvcc/read/reader.ts";
import type { RecoveryPlan, ReplicaReport } from "../../protocol/gen/recoverypb.ts";
import { exposed, findDamage } from "../../region/damage.ts";
import { applyDeferred, dropSwaps } from "../../region/deferred-swaps.ts";
import { isDetached } from "../../region/detached.ts";
import { regionId, type Replica, withReplica } from "../../region/replica.ts";
import { tryRead } from "../../region/try-read.ts";
import { findTable, tablesMeeting } from "../../storage/lsm/damage.ts";
import { unite } from "../../storage/lsm/range-tombstones.ts";
import { skippingView } from "../../storage/lsm/reading/skipping.ts";
import type { TableDamage, TableMeta } from "../../storage/table/types.ts";
import type { KvOperation } from "../../storage/types.ts";
import type { KvView } from "../../storage/view.ts";
import { freeze, logRecords, reopenData, stepDisk, storeMemtable } from "../disk/io.ts";
import { applyRemainingLog } from "./detach.ts";
import type { RecoveryTurn } from "./turn.ts";
import { withChecksum } from "../../storage/lsm/jobs/checksum.ts";
import { ReadAhead } from "../../storage/table/stream.ts";
import { verifyTable } from "../../storage/table/verify.ts";

export const needsInspection = ({ damaged }: Replica): boolean =>
  damaged !== undefined && damaged.unreadable === undefined;

/** Applies as much of a detached replica's log as it can, and reads all its tables. */
export function inspect(turn: RecoveryTurn, replica: Replica): void {
  const range = keyRangeOf(replica.region);
  applyDeferred(turn, range);
  dropSwaps(turn, range);
  applyRemainingLog(turn, withReplica(replica, { damaged: undefined }));
  const applied = turn.replicas.get(regionId(replica))!;
  const unreadable = findDamage(turn, range).map((damage) => bordersOf(turn, damage));
  const damaged = { ...(applied.damaged ?? replica.damaged!), unreadable };
  turn.replicas.put(withReplica(applied, { damaged }));
}

const VERIFIED_BYTES_PER_TICK = 32 << 20;

/** The tables that new regions take over, if that may cost another survivor its copy. */
export function tablesToVerify(turn: RecoveryTurn, plan: RecoveryPlan): readonly TableMeta[] {
  if (plan.survivors.length < 2) return [];
  const stack = turn.data.current();
  return [...new Set(plan.create.flatMap((region) => tablesMeeting(stack, keyRangeOf(region))))];
}

/** Checks the first of `tables`, and returns the others. Damage quarantines its replicas. */
export function verifySome(turn: RecoveryTurn, tables: readonly TableMeta[]): readonly TableMeta[] {
  const ahead = new ReadAhead();
  let count = 0;
  for (let bytes = 0; count < tables.length && bytes < VERIFIED_BYTES_PER_TICK; count++) {
    const table = findTable(turn.data.current(), tables[count]!.number);
    if (table === undefined) continue;
    bytes += table.size;
    const read = tryRead(turn, "blocking", 0, ({ disk }) => {
      for (const slices = withChecksum(table, disk, ahead); ;) {
        const { done, value } = slices.next();
        if (done === true) return "detail" in value ? verifyTable(disk, table) : [];
      }
    });
    assert(read.type === "value", "verification reports damage as its result");
    for (const damage of read.value) turn.damage.push(...exposed(turn, damage));
  }
  return tables.slice(count);
}

/** The ends of a damaged range become region borders, which must not divide a key's versions. */
function bordersOf(turn: RecoveryTurn, damage: TableDamage): KeyRange {
  const { summary, smallest, largest } = findTable(turn.data.current(), damage.table)!;
  const hasVersions = summary?.hasRawKeys === false || [smallest, largest].some(isEncodedKey);
  return hasVersions ? wholeKeysOf(damage) : damage;
}

/** Beyond this many, the damaged ranges of a replica are reported as one. */
const MAX_DAMAGED_RANGES = 64;

/** One report for each intact and each damaged range. */
export function dividedReport(report: ReplicaReport, replica: Replica): readonly ReplicaReport[] {
  const { cause, unreadable } = replica.damaged ?? {};
  if (unreadable === undefined || cause === undefined || !isDetached(replica)) return [report];
  const all = unite(unreadable, [])
    .map((range) => within(range, report))
    .filter((range) => !isEmptyRange(range));
  const lost = all.length > MAX_DAMAGED_RANGES ? [hullOf(all)] : all;
  return [
    ...gapsIn(report, lost).map((range) => ({ ...report, ...range, damaged: false })),
    ...lost.map((range) => ({ ...report, ...range })),
  ];
}

/** Ends the quarantine of a replica that supplies `ranges`. The result must be flushed. */
export function dropUnreadable(
  turn: RecoveryTurn,
  replica: Replica,
  ranges: readonly KeyRange[],
): void {
  assert(isDetached(replica), "only unsafe recovery gives up unreadable data");
  const region = regionId(replica);
  const own = ranges
    .map((range) => within(range, keyRangeOf(replica.region)))
    .filter((range) => !isEmptyRange(range));
  const damage = unite([], own).flatMap((range) => findDamage(turn, range));
  for (const one of damage) {
    rewrite(turn, (view) => readableEntries(view, one));
    const fields = { region, file: one.file, offset: one.offset };
    const message = "unsafe recovery dropped unreadable data";
    turn.effects.push({ type: "log", level: "warn", message, fields });
  }
  const changed = replica.damaged?.cause === undefined ? own : damage.map(wholeKeysOf);
  for (const range of changed)
    rewrite(turn, (view) => putsWithoutValue(view, within(range, keyRangeOf(replica.region))));
  turn.emptyRanges = NO_EMPTY_RANGES;
  turn.replicas.put(withReplica(replica, { damaged: undefined }));
  stepDisk(turn, { type: "end_quarantine", region });
  logRecords(turn);
  storeMemtable(turn);
  freeze(turn);
  reopenData(turn);
}

function rewrite(turn: RecoveryTurn, changes: (view: KvView) => Iterable<KvOperation>): void {
  const stack = turn.data.current();
  const read = tryRead(turn, "blocking", 0, ({ disk }) => [...changes(skippingView(stack, disk))]);
  assert(read.type === "value", "unreadable blocks are skipped");
  for (const operation of read.value) turn.data.perform(operation);
}

/** Hides the damage under a range tombstone, and writes again what other tables have there. */
function* readableEntries(view: KvView, { cf, start, end }: TableDamage): Iterable<KvOperation> {
  yield { type: "delete_range", cf, start, end };
  const cursor = view.cursor(cf, { lower: start, upper: end });
  for (cursor.seek(start); cursor.valid; cursor.next())
    yield { type: "put", cf, key: cursor.key, value: cursor.value };
}

/** Deletes the locks and versions whose value is lost. Every read of them would fail. */
function* putsWithoutValue(view: KvView, { start, end }: KeyRange): Iterable<KvOperation> {
  const reader = new MvccReader(view);
  for (const cf of ["lock", "write"] as const) {
    const cursor = view.cursor(cf, { lower: start, upper: end });
    for (cursor.seek(start); cursor.valid; cursor.next()) {
      const { key, value } = cursor;
      const record = cf === "lock" ? reader.lockOf(key, value) : reader.writeOf(key, value);
      if (record?.type !== "put" || !isEncodedKey(key)) continue;
      if (reader.value(cf === "lock" ? key : keyOfVersion(key), record) === undefined)
        yield { type: "delete", cf, key };
    }
  }
}
