/**
 * Lets the export of a damaged store do without log batches whose entries are all in tables. It
 * presents the batches after the last damage as the whole log. Each replica must be its region's
 * only one, and the store must never run on this log, which may lack votes.
 */
import { concatBytes } from "../../base/bytes.ts";
import { PeerId, type RegionId } from "../../base/ids.ts";
import * as tree from "../../base/tree.ts";
import { createWire, type Wire } from "../../base/wire.ts";
import type { Entry } from "../../raft/types.ts";
import { decodeMeta } from "../../region/meta.ts";
import type { DiskReader, FileName } from "../../storage/disk.ts";
import { fileNumber, segmentFile } from "../../storage/files.ts";
import { encodeFrame, encodeHeader, HEADER_BYTES, seedOf } from "../../storage/frame.ts";
import { type IntactBatch, intactBatches } from "../../storage/log/intact-batches.ts";
import { encodeBatch } from "../../storage/log/record.ts";
import type { Facts } from "../../storage/lsm/manifest/edit.ts";
import { replayManifest } from "../../storage/lsm/manifest/manifest.ts";
import type { ApplyState } from "../../storage/lsm/types.ts";
import { markersIn } from "../../storage/marker.ts";
import type { LogRecord } from "../../storage/types.ts";
import { DEFAULT_MAX_ELECTIONS } from "../defaults.ts";
import type { StoreConfig } from "../types.ts";

/** At a freeze, one batch may be pending, one in flight, and one in the course of being applied. */
const UNAPPLIED_BATCHES = 3;

/** Undefined if a lost batch may have held a write that no table has. */
export function withoutFlushedLog(disk: DiskReader, config: StoreConfig): DiskReader | undefined {
  const wire = createWire();
  const files = disk.list();
  const newest = files.flatMap((file) => fileNumber("manifest", file) ?? []).at(-1);
  const manifest = newest === undefined ? undefined : replayManifest(disk, newest, wire);
  if (manifest?.ok !== true || markersIn(files).length > 1) return undefined;
  const { identity, facts } = manifest;
  const segments = files.flatMap((file) => fileNumber("log", file) ?? []);
  const log = intactBatches(disk, segments, identity, wire);
  if (log === undefined || log.batches.length === 0) return undefined;
  const { batches, level, isTorn } = log;
  const gap = batches.findLastIndex(({ sequence }, i) => sequence - 1 !== batches[i - 1]?.sequence);
  const kept = batches.slice(gap);
  if (!isGapFlushed(facts, batches.slice(0, gap), kept, config, wire)) return undefined;
  const number = segments.at(-1)!;
  const { sequence } = kept.at(-1)!;
  const header = encodeHeader({
    kind: "log",
    identity,
    level,
    number,
    sequence,
    oldest: number,
    chain: 0,
  });
  const payload = encodeBatch({ oldest: number, records: unflushedRecords(facts, kept) }, wire);
  const frame = encodeFrame(seedOf(header), sequence, HEADER_BYTES, payload);
  // Recovery warns of a torn end.
  const end = new Uint8Array(isTorn ? [0xff] : []);
  return withOnlySegment(disk, segmentFile(number), concatBytes([header, frame, end]));
}

const flushedReplicas = ({ applyStates }: Facts): readonly ApplyState[] =>
  [...tree.entries(applyStates)].map(([, state]) => state).filter(({ applied }) => applied > 0);

function entriesByRegion(batches: readonly IntactBatch[]): ReadonlyMap<RegionId, readonly Entry[]> {
  const found = new Map<RegionId, Entry[]>();
  for (const record of batches.flatMap(({ records }) => records)) {
    if (record.type !== "append") continue;
    found.getOrInsert(record.region, []);
    for (const entry of record.entries) found.get(record.region)!.push(entry);
  }
  return found;
}

/**
 * A region's next entry shows whether it lacks one. A region without one has applied each entry as
 * soon as it was durable, unless it was waiting for a merge or in the queue of elections.
 */
function isGapFlushed(
  facts: Facts,
  before: readonly IntactBatch[],
  after: readonly IntactBatch[],
  { maxElections = DEFAULT_MAX_ELECTIONS }: StoreConfig,
  wire: Wire,
): boolean {
  const lastLost = after[0]!.sequence - 1;
  if (lastLost > facts.batch) return false;
  const replicas = flushedReplicas(facts);
  const isOnlyLoss = before[0]?.sequence === lastLost - before.length;
  const earlier = entriesByRegion(isOnlyLoss ? before : []);
  const later = entriesByRegion(after);
  const hasAppliedSince = ({ region, applied }: ApplyState): boolean =>
    (later.get(region)?.[0]?.index ?? Infinity) <= applied ||
    (earlier.get(region)?.at(-1)?.index ?? Infinity) < applied;
  const wasDurable = lastLost <= facts.batch - UNAPPLIED_BATCHES || replicas.some(hasAppliedSince);
  return replicas.every(({ region, applied, meta }) => {
    const next = later.get(region)?.[0];
    if (next !== undefined) return next.index <= applied + 1;
    const state = decodeMeta(meta, wire);
    const isMerging = state.type === "replica" && state.merge !== undefined;
    return wasDurable && !isMerging && replicas.length <= maxElections;
  });
}

/** Each flushed replica's log begins at its apply state. */
function unflushedRecords(facts: Facts, batches: readonly IntactBatch[]): readonly LogRecord[] {
  const entries = entriesByRegion(batches);
  const flushed = new Map<RegionId, number>();
  const records: LogRecord[] = [];
  for (const { region, applied, appliedTerm } of flushedReplicas(facts)) {
    flushed.set(region, applied);
    const term = entries.get(region)?.at(-1)?.term ?? appliedTerm;
    records.push(
      { type: "begin", region, index: applied, term: appliedTerm },
      {
        type: "append",
        region,
        hardState: { term, vote: PeerId(0), commit: applied },
        entries: [],
      },
    );
  }
  for (const record of batches.flatMap((batch) => batch.records)) {
    const applied = flushed.get(record.region) ?? 0;
    if (record.type === "append")
      records.push({ ...record, entries: record.entries.filter(({ index }) => index > applied) });
    else if (record.type !== "restore" || record.metadata.index > applied) records.push(record);
  }
  return records;
}

const withOnlySegment = (disk: DiskReader, segment: FileName, bytes: Uint8Array): DiskReader => ({
  list: () =>
    disk.list().filter((file) => file === segment || fileNumber("log", file) === undefined),
  size: (file) => (file === segment ? bytes.length : disk.size(file)),
  read: (file, offset, length) =>
    file === segment
      ? { ok: true, bytes: bytes.slice(offset, offset + length) }
      : disk.read(file, offset, length),
  // Only tables are read in this way.
  readInto: (file, offset, length, into) => disk.readInto(file, offset, length, into),
  free: () => disk.free(),
});
