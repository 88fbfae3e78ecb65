/**
 * Compares a backup with a snapshot of a cluster. From feature level 6 the stores send data files,
 * which are compared as bytes: only the entries that differ are decoded.
 */
import { EMPTY_KEY, type Key, keyFromBytes } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import { DataFileCursor, RangeCursor } from "../../storage/backup-file/reader.ts";
import { joinedFile } from "../../storage/backup-file/writer.ts";
import { chainFiles } from "./chain-files.ts";
import { type Chain, openFile, readRestored } from "./chain.ts";
import type { ClusterData } from "./cluster-data.ts";
import { DataFileWriter } from "./data-file.ts";
import { counted, type Entries, type Entry, join, withoutPrefix, withPrefix } from "./entries.ts";
import { FileRequests, type Made, needsRows } from "./file-requests.ts";
import { refuse, type Totals } from "./ports.ts";

const CHUNK_ENTRIES = 1024;

export interface Compared {
  readonly data: ClusterData;
  readonly chain: Chain;
  /** The cluster has it before each key of the backup. */
  readonly prefix: Key;
  readonly timestamp: Timestamp;
  /** All stores support feature level 6. */
  readonly hasNewStores: boolean;
}

/** Must return undefined for equal entries, with which it may not be called. */
type Select = (saved: Entry | undefined, found: Entry | undefined) => Entry | undefined;

type Cursors = AsyncGenerator<DataFileCursor, void, undefined>;

/** As `join`, for a range of the cluster. Adds the cluster's entries to `totals`. */
export function differences(
  compared: Compared,
  target: KeyRange,
  totals: Totals,
  select: Select,
): Entries {
  const { data, chain, prefix, timestamp, hasNewStores } = compared;
  if (!hasNewStores || needsRows(data)) {
    const saved = readRestored(chain, prefix, target, data.run.digest);
    return join(saved, counted(data.scan(target, timestamp), totals), select);
  }
  const range = withoutPrefix(prefix, target);
  const [saved, found] = [savedFiles(compared, range), foundFiles(compared, range, totals)];
  return joinFiles(saved, found, prefix, select);
}

async function* savedFiles({ data: { run }, chain }: Compared, range: KeyRange): Cursors {
  for await (const file of chainFiles(run, chain, range)) {
    yield file.type === "merged"
      ? new DataFileCursor(file.bytes)
      : (await openFile(chain.at(-1)!, file.info, run.digest)).within(range);
  }
}

/** Asks for one file ahead. */
async function* foundFiles(compared: Compared, range: KeyRange, totals: Totals): Cursors {
  const { data, prefix, timestamp } = compared;
  const requests = new FileRequests(data, timestamp, prefix);
  for (let next: Promise<Made> | undefined = requests.first(range); next !== undefined;) {
    const { file, storeId, range: asked }: Made = await next;
    const own: KeyRange = file === undefined ? asked : { ...asked, end: keyFromBytes(file.limit) };
    const isLast: boolean = own.end === range.end || own.end === EMPTY_KEY;
    next = isLast ? undefined : requests.first({ start: own.end, end: range.end });
    // The consumer may stop before it awaits this file.
    next?.catch(() => undefined);
    if (file === undefined) {
      yield* scannedFiles(compared, own, totals);
      continue;
    }
    totals.keys += file.puts;
    totals.bytes += file.dataBytes + file.puts * prefix.length;
    const onMalformed = (): never => refuse(`store ${storeId} has sent a malformed data file`);
    yield new RangeCursor(joinedFile("", own, file.parts), own, onMalformed);
  }
}

/** For a store that has not reached feature level 6 yet. */
async function* scannedFiles(compared: Compared, range: KeyRange, totals: Totals): Cursors {
  const { data, prefix, timestamp } = compared;
  for await (const page of counted(data.scan(withPrefix(prefix, range), timestamp), totals)) {
    const writer = new DataFileWriter();
    for (const { key, value, expiresAt } of page)
      writer.add({ key: key.slice(prefix.length) as Key, value, expiresAt });
    yield new DataFileCursor(writer.finishWithoutDigest("", range).bytes);
  }
}

/** As `join`, for files whose keys lack `prefix`. */
export async function* joinFiles(
  lefts: Cursors,
  rights: Cursors,
  prefix: Key,
  select: Select,
): Entries {
  const decoded = ({ key, bytes, valueStart, valueEnd, expiresAt }: DataFileCursor): Entry => ({
    key: (prefix + key) as Key,
    // The cursor reuses its buffers.
    value: new Uint8Array(bytes.subarray(valueStart, valueEnd)),
    expiresAt,
  });
  let [a, b] = [await firstEntry(lefts), await firstEntry(rights)];
  let chunk: Entry[] = [];
  while (a !== undefined || b !== undefined) {
    const isSame = a !== undefined && b !== undefined && a.isSameEntry(b);
    const order = isSame ? 0 : a && b ? a.compareKey(b.bytes, b.keyStart, b.keyEnd) : a ? -1 : 1;
    if (!isSame) {
      const selected = select(
        order <= 0 ? decoded(a!) : undefined,
        order >= 0 ? decoded(b!) : undefined,
      );
      if (selected !== undefined) chunk.push(selected);
    }
    const endsA = order <= 0 && !a!.next();
    const endsB = order >= 0 && !b!.next();
    if (chunk.length >= (endsA || endsB ? 1 : CHUNK_ENTRIES)) {
      yield chunk;
      chunk = [];
    }
    if (endsA) a = await firstEntry(lefts);
    if (endsB) b = await firstEntry(rights);
  }
}

/** The next file that has an entry, at that entry. */
async function firstEntry(files: Cursors): Promise<DataFileCursor | undefined> {
  for (;;) {
    const file = await files.next();
    if (file.done === true) return undefined;
    if (file.value.next()) return file.value;
  }
}
