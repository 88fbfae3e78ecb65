/** Reads the store of a damaged embedded database without starting it. No file is changed. */
import { join } from "node:path";
import type { KeyRange } from "../engine/base/range.ts";
import { ClientError } from "../client/core/errors.ts";
import { rangeOf } from "../engine/mvcc/keys.ts";
import type { DiskReader } from "../engine/storage/disk.ts";
import { fileNumber } from "../engine/storage/files.ts";
import { intactBatches } from "../engine/storage/log/intact-batches.ts";
import { EARLIER_STATE_USED } from "../engine/storage/marker.ts";
import { isRecoveryWarning, TAIL_CUT } from "../engine/storage/open.ts";
import { TableCache } from "../engine/storage/table/cache.ts";
import * as store from "../engine/store/index.ts";
import { salvage, type SalvagedPair } from "../engine/store/recovery/salvage.ts";
import { openForSalvage, salvageSource } from "../engine/store/salvage-source.ts";
import { readClocks } from "../runtime/clock.ts";
import { denialOf } from "../runtime/files/denials.ts";
import { readOnlyStoreConfig } from "./config.ts";
import { STORE_DIRECTORY } from "./directory.ts";
import { openReadOnlyDisk } from "./read-only-disk.ts";

const MEMORY_BYTES = 64 << 20;
const DAMAGED_END = "Restore a backup, or open the database for writing, which drops that write";
const END_UNKNOWN =
  "the last commits may be lost. Then any key may be missing, or have the value that it had before them";

export interface SalvageListener {
  readonly warn: (message: string) => void;
  /** Called at the end, with the ranges in which keys may be missing. */
  readonly lost: (ranges: readonly KeyRange[]) => void;
}

export async function* salvageDatabase(
  directory: string,
  { start, end }: KeyRange,
  { warn, lost }: SalvageListener,
): AsyncGenerator<SalvagedPair> {
  const path = join(directory, STORE_DIRECTORY);
  const disk = await openReadOnlyDisk(path);
  if (typeof disk === "string") refuse(disk);
  try {
    const config = readOnlyStoreConfig(MEMORY_BYTES, Number.MAX_SAFE_INTEGER);
    const now = readClocks();
    const tables = new TableCache(disk, config.cacheBytes);
    const opened = openForSalvage(tables, config, now);
    if (!opened.ok)
      refuse(
        `${join(path, opened.file)} at byte ${opened.offset}: ${opened.detail}. Without that file no value is known to be current: restore a backup`,
      );
    const { state, effects } = opened;
    if (store.identity(state) === undefined) refuse(`${path} has lost its files`);
    if (store.hasOtherPeers(state))
      refuse(`${directory} has become part of a cluster, whose other nodes may hold newer data`);
    let isEndKnown = true;
    for (const effect of effects) {
      if (effect.type !== "log" || !isRecoveryWarning(effect.message)) continue;
      const file = String(effect.fields["file"]);
      warn(`${join(path, file)}: ${effect.message}`);
      // The log still has what a torn edit of the manifest describes.
      const isTornLog = effect.message === TAIL_CUT && fileNumber("log", file) !== undefined;
      if (isTornLog && isEndDamaged(disk, state))
        refuse(
          `${join(path, file)}: the last write is damaged, so no value is known to be current. ${DAMAGED_END}`,
        );
      if (isTornLog || effect.message === EARLIER_STATE_USED) isEndKnown = false;
    }
    // Only a marker shows that a segment is missing. A clean stop writes one more batch, which
    // would have begun another segment.
    const { marker, segments } = state.storage.log;
    const last = segments.at(-1)!;
    if (marker === undefined && last.size >= config.storage.segmentBytes) {
      warn(`${join(path, last.file)} is full, so a later log file may be missing`);
      isEndKnown = false;
    }
    if (!isEndKnown) warn(END_UNKNOWN);
    const range = rangeOf({ startKey: start, endKey: end });
    const ranges = yield* salvage(salvageSource(state, tables, now), range, now.wallMs);
    lost(isEndKnown ? ranges : [{ start, end }]);
  } catch (error) {
    const change = disk.change();
    if (change !== undefined) refuse(change);
    if (denialOf(error) !== undefined) refuse((error as Error).message);
    throw error;
  } finally {
    await disk.close();
  }
}

function isEndDamaged(disk: DiskReader, { storage, wire }: store.StoreState): boolean {
  const numbers = disk.list().flatMap((file) => fileNumber("log", file) ?? []);
  return intactBatches(disk, numbers, storage.identity!, wire)?.isEndDamaged === true;
}

function refuse(problem: string): never {
  throw new ClientError("refused", problem);
}
