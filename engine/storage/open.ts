/**
 * Recovery. It replays the manifest and the log, checks that they belong together and that their
 * tables exist, and returns the repairs that must precede any other write.
 *
 * The repairs include a sync even if nothing is broken. A killed process leaves bytes that are only
 * in the page cache, and what was recovered from them must not be lost later. A sync does not
 * suffice for the last write (`tails.ts`).
 */
import { OLDEST_LEVEL } from "../base/features.ts";
import { LogIndex, Ticket } from "../base/ids.ts";
import { idKey } from "../base/big-endian.ts";
import type { LogEffect } from "../base/log.ts";
import * as idMap from "../base/id-map.ts";
import * as tree from "../base/tree.ts";
import type { Wire } from "../base/wire.ts";
import { corrupt, unreadable } from "./damage.ts";
import type { Damage } from "./damage.ts";
import type { DiskOperation, DiskReader, FileName } from "./disk.ts";
import { fileNumber, finalName, isCheckpoint, manifestFile, segmentFile } from "./files.ts";
import { heldSegments } from "./log/group.ts";
import type { GroupLog } from "./log/group.ts";
import { replayLog } from "./log/replay.ts";
import type { Replay, ReplayedGroup } from "./log/replay.ts";
import { CLOSED_SEGMENT, emptyLog } from "./log/state.ts";
import type { LogState } from "./log/state.ts";
import { noFacts } from "./lsm/manifest/edit.ts";
import type { Facts } from "./lsm/manifest/edit.ts";
import { replayManifest } from "./lsm/manifest/manifest.ts";
import type { ManifestReplay } from "./lsm/manifest/manifest.ts";
import { recoveredTree } from "./lsm/recovery.ts";
import { allTables } from "./lsm/version.ts";
import {
  type Marker,
  markerFile,
  markersIn,
  mixtureWarning,
  EARLIER_STATE_USED,
  LATER_STATE_USED,
} from "./marker.ts";
import { initial, stackOf } from "./state.ts";
import type { StorageState } from "./state.ts";
import { tableFile, tableNumber } from "./table/file.ts";
import type { TableMeta } from "./table/types.ts";
import { withSpaceReserved, tailRepairs } from "./tails.ts";
import type { OpenResult, RecoveredGroup, StorageConfig, StorageEffect } from "./types.ts";
import { isCovered } from "./lsm/exposure.ts";
import { UNKNOWN_HISTORY } from "./lsm/manifest/quarantine-history.ts";
import { unusableTables } from "./table/verify.ts";
import { confirmReads } from "./confirmation.ts";

export const TAIL_CUT =
  "the last write to a file is incomplete or damaged, and is dropped. This is normal only after a crash or a disk failure";

/** Whether a log message says that the recovered data may not be what its user expects. */
export const isRecoveryWarning = (message: string): boolean =>
  [TAIL_CUT, EARLIER_STATE_USED, LATER_STATE_USED].includes(message);

/**
 * Reads the directory of a store. Nothing is changed before the effects are performed. Keeps
 * `wire`.
 */
export function open(
  reader: DiskReader,
  config: StorageConfig,
  wire: Wire,
): OpenResult<StorageState> {
  const listed = reader.list();
  const files = filesOf(listed);
  const [old] = files.checkpoints;
  if (old !== undefined) {
    const detail =
      "version 1 of the checkpoint format is unknown; this program keeps data in tables";
    return unreadable(old, 7, detail);
  }
  const number = files.manifests[files.manifests.length - 1];
  const manifest = number === undefined ? undefined : replayManifest(reader, number, wire);
  if (manifest !== undefined && !manifest.ok) return manifest;
  const log = replayLog(reader, files.segments, wire);
  if (!log.ok) return log;
  const { replay } = log;
  const fits = (one: Marker): boolean => checkMarker(one, replay, number) === undefined;
  const marker = files.markers.findLast(fits) ?? files.markers[0];
  const mismatch = checkManifest(replay, manifest) ?? checkMarker(marker, replay, number);
  if (mismatch !== undefined) return mismatch;
  const facts = manifest?.facts ?? noFacts();
  const applied: AppliedIndex = (region) =>
    tree.get(facts.applyStates, idKey(region))?.applied ?? LogIndex(0);
  const groups = [...replay.groups.values()];
  for (const group of groups) {
    const detail = checkGroup(group, applied(group.log.region));
    if (detail !== undefined) return corrupt(...endOf(replay), detail);
  }
  const recovered = recoveredGroups(groups, applied);
  const named = tablesNamed(facts, recovered);
  const damage = unusableTables(reader, named, facts.unreadable);
  const doubt =
    checkUnnamed(files, named, replay, manifest) ?? confirmReads(reader, listed, replay, manifest);
  if (doubt !== undefined) return doubt;
  const tails = tailRepairs(reader, replay, manifest);
  const others = repairs(replay, manifest, files, named, marker);
  const operations = [...tails, ...others];
  const ticket = Ticket(1);
  const effects: StorageEffect[] =
    operations.length === 0
      ? [{ type: "opened" }]
      : [{ type: "write", lane: "log", ticket, operations }, ...cutTails(replay, manifest)];
  effects.push(...mixtureWarning(files, marker, replay.segments[0]?.number));
  const settled: StorageState = {
    ...initial(config, wire),
    identity: replay.identity,
    log: { ...logOf(replay), marker },
    tree: recoveredTree(facts, manifest?.manifest, config.lsm, {
      numbers: [...named.keys(), ...files.tables],
      damaged: damage.filter((one) => !isCovered(facts.version, one)),
    }),
  };
  const ready =
    reader.isEncrypted === true ? withClosedFiles(withSpaceReserved(settled, reader)) : settled;
  const writing = { type: "repairs", ticket, operations, stage: "under_way" } as const;
  const state = operations.length === 0 ? ready : repairing(ready, writing);
  return {
    ok: true,
    state,
    recovered: {
      identity: replay.identity,
      stack: stackOf(state),
      applyStates: [...tree.entries(facts.applyStates)].map(([, applyState]) => applyState),
      quarantined: [...facts.quarantined].sort((a, b) => a - b),
      history: manifest?.history ?? UNKNOWN_HISTORY,
      damage,
      groups: recovered,
    },
    effects,
  };
}

/** A group's applied index in the manifest. */
type AppliedIndex = (region: RecoveredGroup["region"]) => LogIndex;

const repairing = (
  state: StorageState,
  writing: NonNullable<LogState["writing"]>,
): StorageState => ({
  ...state,
  opened: false,
  nextTicket: Ticket(2),
  log: { ...state.log, writing },
});

/**
 * The next batch begins a segment, and the next edit a manifest. A crash can lose a write without
 * a trace, and writing there again would reuse its key stream.
 */
function withClosedFiles(state: StorageState): StorageState {
  const manifest = state.tree.manifest && { ...state.tree.manifest, torn: true };
  return {
    ...state,
    log: { ...state.log, segmentLevel: CLOSED_SEGMENT },
    tree: { ...state.tree, manifest },
    config: { ...state.config, isEncrypted: true },
  };
}

interface Files {
  readonly segments: readonly number[];
  readonly manifests: readonly number[];
  readonly tables: readonly number[];
  readonly checkpoints: readonly FileName[];
  readonly markers: readonly Marker[];
  /** Manifests that were never finished. */
  readonly drafts: readonly FileName[];
}

/** The store's files in the directory, by kind, each list ascending. */
function filesOf(listed: readonly FileName[]): Files {
  const segments: number[] = [];
  const manifests: number[] = [];
  const tables: number[] = [];
  const checkpoints: FileName[] = [];
  const drafts: FileName[] = [];
  const push = (list: number[], number: number | undefined): void => {
    if (number !== undefined) list.push(number);
  };
  for (const file of listed) {
    push(segments, fileNumber("log", file));
    push(manifests, fileNumber("manifest", file));
    push(tables, tableNumber(file));
    if (isCheckpoint(file)) checkpoints.push(file);
    if (fileNumber("manifest", finalName(file) ?? "") !== undefined) drafts.push(file);
  }
  return { segments, manifests, tables, checkpoints, drafts, markers: markersIn(listed) };
}

/** All tables that the manifest or a `restore` record refers to, by number. */
function tablesNamed(
  facts: Facts,
  groups: readonly RecoveredGroup[],
): ReadonlyMap<number, TableMeta> {
  const named = new Map<number, TableMeta>();
  for (const { table } of allTables(facts.version)) named.set(table.number, table);
  for (const table of facts.staged.flatMap(({ tables }) => tables)) named.set(table.number, table);
  for (const { restored } of groups) {
    for (const table of restored?.tables ?? []) named.set(table.number, table);
  }
  return named;
}

/** Tables that nothing names are deleted, unless they show that the record of them is missing. */
function checkUnnamed(
  { tables }: Files,
  named: ReadonlyMap<number, TableMeta>,
  { identity }: Replay,
  read: ManifestReplay | undefined,
): Damage | undefined {
  const unnamed = tables.find((number) => !named.has(number));
  if (unnamed === undefined) return undefined;
  if (identity === undefined) return corrupt(segmentFile(1), 0, `${tableFile(unnamed)} has no log`);
  // A compaction's inputs are deleted only after its edit is durable, so that edit was not torn.
  if (read?.manifest.torn !== true) return undefined;
  if (tables.filter((number) => named.has(number)).length === named.size) return undefined;
  const { number, size } = read.manifest;
  return corrupt(manifestFile(number), size, "the last edit is damaged, and tables are missing");
}

function checkManifest(replay: Replay, read: ManifestReplay | undefined): Damage | undefined {
  if (read === undefined) return undefined;
  const { manifest, facts } = read;
  const file = manifestFile(manifest.number);
  const { identity } = replay;
  if (identity === undefined) return corrupt(segmentFile(1), 0, `${file} has no log`);
  if (identity.cluster !== read.identity.cluster || identity.store !== read.identity.store) {
    return corrupt(file, 8, "the manifest belongs to another store than the log");
  }
  if (facts.batch <= replay.sequence) return undefined;
  const detail = `the log ends with batch ${replay.sequence}, and ${file} needs batch ${facts.batch}`;
  return corrupt(...endOf(replay), detail);
}

function checkMarker(
  marker: Marker | undefined,
  replay: Replay,
  manifest: number = 0,
): Damage | undefined {
  if (marker === undefined) return undefined;
  const file = markerFile(marker);
  if (manifest < marker.manifest)
    return corrupt(manifestFile(marker.manifest), 0, `the manifest that ${file} names is missing`);
  if (marker.batch <= replay.sequence) return undefined;
  const detail = `the log ends with batch ${replay.sequence}, and ${file} needs batch ${marker.batch}`;
  return corrupt(...endOf(replay), detail);
}

/** The last segment and its size: the location reported for a log that is too short. */
function endOf(replay: Replay): [FileName, number] {
  const last = replay.segments[replay.segments.length - 1];
  return last === undefined ? [segmentFile(1), 0] : [segmentFile(last.number), last.size];
}

/** An error message if a group's log has a gap, or begins after its flushed apply state. */
function checkGroup(group: ReplayedGroup, applied: LogIndex): string | undefined {
  const { region, base, truncated, begun } = group.log;
  if (base !== truncated.index) {
    return `group ${region}: entries ${truncated.index + 1} to ${base} are missing`;
  }
  if (group.restored === undefined && truncated.index > Math.max(applied, begun)) {
    return `group ${region}: the log is truncated at index ${truncated.index}, but the flushed apply state is at ${applied}`;
  }
  return undefined;
}

function logOf(replay: Replay): LogState {
  const holders = new Map<number, number>();
  const groups = idMap.edit(idMap.empty<GroupLog>());
  for (const { log } of replay.groups.values()) {
    for (const segment of heldSegments(log)) holders.set(segment, (holders.get(segment) ?? 0) + 1);
    groups.set(log.region, { ...log, anchored: true });
  }
  return {
    ...emptyLog(),
    segments: replay.segments.map(({ number, size }) => ({
      number,
      file: segmentFile(number),
      size,
      holders: holders.get(number) ?? 0,
    })),
    oldest: replay.oldest,
    sequence: replay.sequence,
    chain: replay.chain,
    seed: replay.seed,
    level: Math.max(OLDEST_LEVEL, replay.level),
    segmentLevel: replay.level,
    groups: groups.done(),
  };
}

function repairs(
  replay: Replay,
  read: ManifestReplay | undefined,
  files: Files,
  named: ReadonlyMap<number, TableMeta>,
  marker: Marker | undefined,
): DiskOperation[] {
  const operations: DiskOperation[] = [];
  const remove = (file: FileName): void => void operations.push({ type: "remove", file });
  const last = replay.segments[replay.segments.length - 1];
  if (last !== undefined) {
    const file = segmentFile(last.number);
    if (replay.torn) operations.push({ type: "truncate", file, size: last.size });
    operations.push({ type: "sync", file });
  }
  if (read !== undefined) {
    const { number, size, torn } = read.manifest;
    const file = manifestFile(number);
    if (torn) operations.push({ type: "truncate", file, size });
    operations.push({ type: "sync", file });
  }
  // A killed process may not have synced the name of the manifest that makes other files obsolete.
  if (files.manifests.length > 1) operations.push({ type: "sync_directory" });
  for (const file of files.drafts) remove(file);
  for (const other of files.markers) if (other !== marker) remove(markerFile(other));
  for (const number of files.manifests.slice(0, -1)) remove(manifestFile(number));
  for (const number of files.tables) if (!named.has(number)) remove(tableFile(number));
  for (const number of files.segments)
    if (number < (replay.segments[0]?.number ?? 0)) remove(segmentFile(number));
  if (replay.leftover !== undefined) remove(replay.leftover);
  if (operations.length > 0) operations.push({ type: "sync_directory" });
  return operations;
}

/** A torn write looks like corruption of a synced one, so every truncation logs a warning. */
function cutTails(replay: Replay, read: ManifestReplay | undefined): LogEffect[] {
  const ends: [FileName, number][] = replay.torn ? [endOf(replay)] : [];
  if (read?.manifest.torn === true)
    ends.push([manifestFile(read.manifest.number), read.manifest.size]);
  return ends.map(([file, offset]) => ({
    type: "log",
    level: "warn",
    message: TAIL_CUT,
    fields: { file, offset },
  }));
}

function recoveredGroups(
  groups: readonly ReplayedGroup[],
  applied: AppliedIndex,
): readonly RecoveredGroup[] {
  const plain: RecoveredGroup[] = [];
  const restored: { readonly at: number; readonly group: RecoveredGroup }[] = [];
  for (const replayed of groups) {
    const group = recoveredGroup(replayed, applied(replayed.log.region));
    if (group.restored === undefined) plain.push(group);
    else restored.push({ at: replayed.restoredAt, group });
  }
  plain.sort((a, b) => a.region - b.region);
  restored.sort((a, b) => a.at - b.at);
  return [...plain, ...restored.map(({ group }) => group)];
}

/** Copies what it keeps, so that the buffers of whole segments can be freed. */
function recoveredGroup(replayed: ReplayedGroup, applied: number): RecoveredGroup {
  const { log, restored } = replayed;
  const newer = restored !== undefined && restored.metadata.index > applied;
  return {
    region: log.region,
    hardState: log.hardState,
    truncated: log.truncated,
    entries: replayed.entries.map((entry) => ({
      index: entry.index,
      term: entry.term,
      type: entry.type,
      data: entry.data.slice(),
    })),
    restored: newer
      ? {
          metadata: restored.metadata,
          chunks: restored.chunks.map((chunk) => chunk.slice()),
          tables: restored.tables,
        }
      : undefined,
    tombstone: log.tombstone?.slice(),
  };
}
