/**
 * Keeps every version as it is first applied, so that the isolation checkers have the complete
 * history after GC. The archive replaces only those missing versions that GC may remove.
 */
import { inRange, type Key, keyAfter } from "../../engine/base/bytes.ts";
import type { LogIndex } from "../../engine/base/ids.ts";
import { decodeKey, keyOfVersion, timestampOfVersion, versionKey } from "../../engine/mvcc/keys.ts";
import { decodeWrite } from "../../engine/mvcc/record/write.ts";
import { entryAt } from "../../engine/raft/log.ts";
import { decodeEntry } from "../../engine/region/command.ts";
import type { Replica } from "../../engine/region/replica.ts";
import type { KvView } from "../../engine/storage/view.ts";
import type { World } from "../kernel/world.ts";
import { numbersIn } from "./cell.ts";
import type { StoredVersion } from "./versions.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import type { KvOperation } from "../../engine/storage/types.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";

/** Mutable. */
export interface VersionArchive {
  /** By region, the last index that was archived. */
  readonly applied: Map<number, number>;
  /** Long values, by their key in the default family. */
  readonly values: Map<Key, Uint8Array>;
  /** By user key and commit timestamp. */
  readonly versions: Map<string, Map<bigint, ArchivedVersion>>;
  /** Those of the versions that expire. */
  readonly expiring: ArchivedVersion[];
  /** Ingestions and range deletions. */
  readonly gaps: ArchivedGap[];
}

export interface ArchivedVersion extends StoredVersion {
  readonly value: Uint8Array | undefined;
  /** 0 for never. */
  readonly expiresAtMs: number;
}

/** Of encoded keys. */
export interface ArchivedGap extends KeyRange {
  readonly atUs: number;
  /** False if its entry may have been void. */
  readonly isCertain: boolean;
  /** False below feature level 3, where regions keep no list of gaps. */
  readonly isRecorded: boolean;
}

const emptyArchive = (): VersionArchive => ({
  applied: new Map(),
  values: new Map(),
  versions: new Map(),
  expiring: [],
  gaps: [],
});

interface Archives {
  /** Set where GC runs beside recorded transactions. */
  versionArchive?: VersionArchive;
  /** Set once any checker needs it. */
  shared?: VersionArchive;
}

export const archivesOf: PerRun<Archives> = perRun(() => ({}));

/** Archiving begins with the first call. */
export const sharedArchive = (world: World): VersionArchive =>
  (archivesOf(world).shared ??= emptyArchive());

/** Call when a replica has applied entries. */
export function archiveVersions(world: World, replica: Replica, view: KvView): void {
  const { shared } = archivesOf(world);
  if (shared !== undefined) archiveEntries(shared, world, replica, view);
}

function archiveEntries(
  archive: VersionArchive,
  { wire, timeUs }: World,
  { region, raft, applied }: Replica,
  view: KvView,
): void {
  for (
    let index = Math.max(archive.applied.get(region.id) ?? 0, raft.log.base) + 1;
    index <= applied;
    index++
  ) {
    archive.applied.set(region.id, index);
    const { type, data } = entryAt(raft.log, index as LogIndex);
    const entry = type === "normal" && data.length > 0 ? decodeEntry(data, wire) : undefined;
    if (entry?.type === "ingest")
      archive.gaps.push({
        start: entry.start,
        end: entry.end,
        atUs: timeUs,
        isCertain: false,
        isRecorded: true,
      });
    if (entry?.type !== "write") continue;
    const puts = entry.operations.filter((operation) => operation.type === "put");
    for (const { cf, key, value } of puts) if (cf === "default") archive.values.set(key, value);
    // A range deletion writes old records again, without their values.
    const deleted = entry.operations.filter((operation) => operation.type === "delete_range");
    for (const { cf, key } of puts) {
      if (cf === "write" && !deleted.some(({ start, end }) => inRange(key, start, end)))
        archiveRecord(archive, view, key);
    }
    const isCertain = entry.version === region.regionEpoch?.version;
    for (const range of entry.operations.flatMap(gapOf))
      archive.gaps.push({ ...range, atUs: timeUs, isCertain, isRecorded: entry.hasGaps === true });
  }
}

function gapOf(operation: KvOperation): KeyRange[] {
  if (operation.cf !== "write" || operation.type === "delete") return [];
  if (operation.type === "delete_range") return [{ start: operation.start, end: operation.end }];
  const decoded = decodeWrite(operation.value);
  if (!decoded.ok || decoded.write.type === "rollback") return [];
  if (decoded.write.startTs !== timestampOfVersion(operation.key)) return [];
  const start = keyOfVersion(operation.key);
  return [{ start, end: keyAfter(start) }];
}

/** Reads the record from the store, because an entry with an old epoch is not applied. */
function archiveRecord(
  { values, versions, expiring }: VersionArchive,
  view: KvView,
  stored: Key,
): void {
  const encoded = keyOfVersion(stored);
  const [key, commitTs, bytes] = [
    decodeKey(encoded),
    timestampOfVersion(stored),
    view.get("write", stored),
  ];
  const decoded = bytes === undefined ? undefined : decodeWrite(bytes);
  if (key === undefined || commitTs === undefined || decoded?.ok !== true) return;
  const { type, startTs, shortValue, expiresAtMs } = decoded.write;
  if (type === "rollback") return;
  const value =
    type === "put" ? (shortValue?.slice() ?? values.get(versionKey(encoded, startTs))) : undefined;
  const numbers = type === "put" ? numbersIn(value) : [];
  const known = versions.get(key) ?? new Map<bigint, ArchivedVersion>();
  const version = { key, type, startTs, commitTs, numbers, value, expiresAtMs };
  if (expiresAtMs !== 0) expiring.push(version);
  versions.set(key, known.set(commitTs, version));
}

/** The `archived` versions of one key that are not `stored` and are garbage at `safePoint`. */
export function collectedVersions(
  archived: Iterable<StoredVersion>,
  stored: readonly StoredVersion[],
  safePoint: bigint,
): readonly StoredVersion[] {
  const old = [...archived]
    .filter(({ commitTs }) => commitTs <= safePoint)
    .sort((a, b) => Number(b.commitTs - a.commitTs));
  const visible = old.find(({ type }) => type !== "lock");
  // The newest change may go only if it is a delete, and only with the puts that it hides.
  const isNeeded = (version: StoredVersion): boolean =>
    version === visible &&
    (version.type === "put" ||
      stored.some(({ type, commitTs }) => type === "put" && commitTs < version.commitTs));
  return old.filter(
    (one) => !isNeeded(one) && !stored.some(({ commitTs }) => commitTs === one.commitTs),
  );
}
