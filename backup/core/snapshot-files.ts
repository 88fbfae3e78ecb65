/**
 * Reads a snapshot of a cluster as data files. Stores make them from feature level 6. The rows of
 * older stores are turned into files here.
 */
import { EMPTY_KEY, type Key, keyFromBytes } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { DataFileCursor, RangeCursor } from "../../engine/storage/backup-file/reader.ts";
import { joinedFile } from "../../engine/storage/backup-file/writer.ts";
import type { ClusterData } from "./cluster-data.ts";
import { buildFiles, type Cursors } from "./data-file.ts";
import { counted, withPrefix } from "./entries.ts";
import { FileRequests, type Made, needsRows } from "./file-requests.ts";
import { refuse, type Totals } from "./ports.ts";

export interface SnapshotSource {
  readonly data: ClusterData;
  /** The cluster has it before each key of the files. */
  readonly prefix: Key;
  readonly timestamp: Timestamp;
  /** All stores support feature level 6. */
  readonly hasNewStores: boolean;
}

/** Asks for one file ahead. `range` lacks the prefix. Adds the entries to `totals`. */
export async function* snapshotFiles(
  source: SnapshotSource,
  range: KeyRange,
  totals: Totals,
): Cursors {
  const { data, prefix, timestamp } = source;
  if (!source.hasNewStores || needsRows(data)) {
    yield* scannedFiles(source, range, totals);
    return;
  }
  const requests = new FileRequests(data, timestamp, prefix);
  for (let next: Promise<Made> | undefined = requests.first(range); next !== undefined;) {
    const { file, storeId, range: asked }: Made = await next;
    const own: KeyRange = file === undefined ? asked : { ...asked, end: keyFromBytes(file.limit) };
    const isLast: boolean = own.end === range.end || own.end === EMPTY_KEY;
    next = isLast ? undefined : requests.first({ start: own.end, end: range.end });
    // The consumer may stop before it awaits this file.
    next?.catch(() => undefined);
    if (file === undefined) {
      yield* scannedFiles(source, own, totals);
      continue;
    }
    totals.keys += file.puts;
    totals.bytes += file.dataBytes + file.puts * prefix.length;
    const onMalformed = (): never => refuse(`store ${storeId} has sent a malformed data file`);
    yield new RangeCursor(joinedFile("", own, file.buffers), own, onMalformed);
  }
}

async function* scannedFiles(source: SnapshotSource, range: KeyRange, totals: Totals): Cursors {
  const { data, prefix, timestamp } = source;
  const rows = counted(data.scan(withPrefix(prefix, range), timestamp), totals);
  for await (const { bytes } of buildFiles(rows, prefix, range, data.run.sizes.fileBytes))
    yield new DataFileCursor(bytes);
}
