/**
 * GC, sweeps and incremental backups skip a table by its summary. So each table that enters a
 * store's tree is read, and its summary must cover its records. A compaction is judged when it
 * begins.
 */
import { EMPTY_KEY, escaped, type Key } from "../../../engine/base/bytes.ts";
import { decodeKey, keyOfVersion, timestampOfVersion } from "../../../engine/mvcc/keys.ts";
import { decodeWrite } from "../../../engine/mvcc/record/write.ts";
import type { DiskReader } from "../../../engine/storage/disk.ts";
import { rangeOf } from "../../../engine/storage/lsm/compaction/tiering.ts";
import { rangesMeet } from "../../../engine/storage/lsm/version.ts";
import type { StorageState } from "../../../engine/storage/state.ts";
import { TableCache } from "../../../engine/storage/table/cache.ts";
import { type TableMeta, TOMBSTONE } from "../../../engine/storage/table/types.ts";
import { STORE_CHANGED } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import { tablesOf } from "../named-tables.ts";
import { type Problem, verify } from "../published-step.ts";
import { skipped } from "../verdict.ts";

/** The most records that one run reads. */
const BUDGET = 50_000;
const CACHE_BYTES = 1 << 16;

export function watchTableBounds(world: World): void {
  const seen = new WeakSet<object>();
  let left = BUDGET;
  on(world, STORE_CHANGED, (_, machine, { storage }) => {
    const { version, layers, compactions } = storage.tree;
    if (compactions.length > 0 && !seen.has(compactions)) {
      seen.add(compactions);
      verify({ world, machine }, "table bounds", compactionProblem(storage));
    }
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

/** If the table is damaged, this judges the records that can be read. */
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

/** Compactions share no input, a purge runs alone, and tombstones stay while tables lie below. */
export function compactionProblem({ tree: { compactions } }: StorageState): Problem {
  const inputs = compactions.flatMap(({ merge }) => merge.runs.flat());
  if (new Set(inputs).size < inputs.length) return "compacts a table twice at once";
  for (const { merge, version } of compactions) {
    if (merge.purge !== undefined && compactions.length > 1) return "compacts during a purge";
    if (!merge.bottom) continue;
    const own = merge.runs.flat();
    const older = version.levels[merge.cf]
      .slice(merge.toLevel + 1)
      .flat()
      .find((table) => own.some((one) => rangesMeet(rangeOf(one), rangeOf(table))));
    if (older !== undefined) return `drops tombstones above table ${older.number}`;
  }
  return undefined;
}
