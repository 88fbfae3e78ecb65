/** Prepares a store that was just opened, and will never run, for `recovery/salvage.ts`. */
import { keyRangeOf } from "../base/range-set.ts";
import { EVERYWHERE, isEmptyRange, type KeyRange, within } from "../base/range.ts";
import type { Now } from "../base/time.ts";
import { type Replica, withReplica } from "../region/replica.ts";
import { TableCache } from "../storage/table/cache.ts";
import { applyRemainingLog } from "./recovery/detach.ts";
import type { SalvageSource } from "./recovery/salvage.ts";
import type { StoreState } from "./state.ts";
import { openTurn } from "./working-copy.ts";
import { open, type OpenStore } from "./open.ts";
import type { StoreConfig } from "./types.ts";
import { fileNumber } from "../storage/files.ts";
import { withoutFlushedLog } from "./recovery/flushed-log.ts";

/** As `open`, but tolerates damage to a part of the log whose entries are all flushed. */
export function openForSalvage(tables: TableCache, config: StoreConfig, now: Now): OpenStore {
  const opened = open(tables, config, now);
  if (opened.ok || fileNumber("log", opened.file) === undefined) return opened;
  const disk = withoutFlushedLog(tables.disk, config);
  const again = disk && open(new TableCache(disk, config.cacheBytes), config, now);
  return again?.ok === true ? again : opened;
}

/** Each replica must be its region's only one. Its whole log is then committed. */
export function salvageSource(state: StoreState, tables: TableCache, now: Now): SalvageSource {
  const turn = openTurn(state, now, tables, false);
  const { replicas } = turn;
  const before = replicas.all();
  for (const replica of before) replicas.put(withReplica(replica, { damaged: undefined }));
  for (const replica of replicas.all()) applyRemainingLog(turn, replica);
  const stopped = replicas.all().filter(({ damaged }) => damaged !== undefined);
  const incomplete = [
    ...before.flatMap(incompleteRanges),
    ...stopped.map(({ region }) => keyRangeOf(region)),
  ];
  return { stack: turn.data.current(), disk: tables.disk, incomplete };
}

function incompleteRanges({ damaged, region }: Replica): readonly KeyRange[] {
  if (damaged === undefined || damaged.cause !== undefined) return [];
  return (damaged.lost ?? [EVERYWHERE])
    .map((range) => within(range, keyRangeOf(region)))
    .filter((range) => !isEmptyRange(range));
}
