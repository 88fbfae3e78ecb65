/**
 * GC, sweeps and incremental backups skip a table by its summary. So each table that enters a
 * store's tree is read, and its summary must cover its records.
 */
import { EMPTY_KEY, escaped, type Key } from "../../../engine/base/bytes.ts";
import { decodeKey, keyOfVersion, timestampOfVersion } from "../../../engine/mvcc/keys.ts";
import { decodeWrite } from "../../../engine/mvcc/record/write.ts";
import type { DiskReader } from "../../../engine/storage/disk.ts";
import { TableCache } from "../../../engine/storage/table/cache.ts";
import { type TableMeta, TOMBSTONE } from "../../../engine/storage/table/types.ts";
import { STORE_CHANGED } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import { tablesOf } from "../named-tables.ts";
import { type Problem, verify } from "../published/step.ts";
import { skipped } from "../verdict.ts";

/** The most records that one run reads. */
const BUDGET = 50_000;
const CACHE_BYTES = 1 << 16;

export function watchTableBounds(world: World): void {
  const seen = new WeakSet<object>();
  let left = BUDGET;
  on(world, STORE_CHANGED, (_, machine, { storage }) => {
    const { version, layers } = storage.tree;
    if (seen.has(version) && seen.has(layers)) return;
    seen.add(version).add(layers);
    for (const table of tablesOf(machine)) {
      if (table.cf !== "write" || table.summary === undefined || seen.has(table)) continue;
      seen.add(table);
      left -= table.entries;
      if (left < 0) skipped(world, "table bounds", "the budget of records is used up");
      else
        verify({ world, machine }, "table bounds", summaryProblem(machine.disk.observer(), table));
    }
  });
}

/** Of a damaged table, it judges the records that can be read. */
export function summaryProblem(disk: DiskReader, table: TableMeta): Problem {
  if (table.cf !== "write" || table.summary === undefined) return undefined;
  const { oldestTs, newestTs, garbageTs, expiresAtMs } = table.summary;
  const cursor = new TableCache(disk, CACHE_BYTES).cursor(table);
  let newer: { key: Key; ts: bigint } | undefined;
  for (cursor.seek(EMPTY_KEY); cursor.valid; cursor.next()) {
    const [ts, { entry }] = [timestampOfVersion(cursor.key), cursor];
    if (ts === undefined || entry === TOMBSTONE) continue;
    const [key, record] = [keyOfVersion(cursor.key), decodeWrite(entry)];
    const userKey = decodeKey(key);
    if (!record.ok || userKey === undefined) continue;
    const { write } = record;
    const garbageAt = write.type !== "put" ? ts : newer?.key === key ? newer.ts : garbageTs;
    const bound =
      (ts < oldestTs && `oldest timestamp ${oldestTs}`) ||
      (ts > newestTs && `newest timestamp ${newestTs}`) ||
      (garbageAt < garbageTs && `garbage timestamp ${garbageTs}`) ||
      ((write.expiresAtMs || Infinity) < (expiresAtMs || Infinity) && `expiry ${expiresAtMs}`);
    if (bound)
      return `has table ${table.number}, whose ${bound} does not cover "${escaped(userKey)}" at ${ts}`;
    newer = { key, ts };
  }
  return undefined;
}
