/**
 * What a disk would hold after the worst loss of power: a write counts once its file and the
 * file's name are synced, and a deletion counts at once. It is read from the bytes of the log and
 * the manifest, each frame once, and owes nothing to the state of the process.
 */
import { unreachable } from "../../../engine/base/assert.ts";
import { readSafeU64, readU32 } from "../../../engine/base/big-endian.ts";
import { crc32 } from "../../../engine/base/checksum.ts";
import type { Wire } from "../../../engine/base/wire.ts";
import type { DiskOperation, DiskReader, FileName } from "../../../engine/storage/disk.ts";
import { type FileKind, fileNumber } from "../../../engine/storage/files.ts";
import { FRAME_BYTES, HEADER_BYTES, decodeHeader } from "../../../engine/storage/frame.ts";
import { decodeBatch } from "../../../engine/storage/log/record.ts";
import { decodeEdit } from "../../../engine/storage/lsm/manifest/edit.ts";
import type { ApplyState, StagedTables } from "../../../engine/storage/lsm/types.ts";
import type { Restored } from "../../../engine/storage/types.ts";
import type { Machine } from "../../kernel/world.ts";
import { type SyncedLog, addRecord, dropSegment } from "./synced-log.ts";

/** How far a file has been read. */
interface Position {
  readonly file: FileName;
  readonly number: number;
  readonly seed: number;
  offset: number;
}

interface Manifest {
  readonly tables: Set<number>;
  readonly applyStates: Map<number, ApplyState>;
  readonly quarantined: Set<number>;
  staged: readonly StagedTables[];
  /** The batch of the log that it depends on. */
  batch: number;
}

const emptyManifest = (): Manifest => ({
  tables: new Set(),
  applyStates: new Map(),
  quarantined: new Set(),
  staged: [],
  batch: 0,
});

export class SyncedFiles {
  readonly machine: Machine;
  /** The id of the store or of the PD member; 0 in an empty directory. */
  owner = 0;
  readonly logs: Map<number, SyncedLog> = new Map();
  manifest: Manifest = emptyManifest();
  /** The number of the log's last batch. */
  batch = 0;
  /** Describes a deletion of synced records that recovery needs. */
  wrongDeletion: string | undefined;
  readonly #wire: Wire;
  readonly #reader: DiskReader;
  readonly #positions: Record<FileKind, Position | undefined> = {
    log: undefined,
    manifest: undefined,
  };
  /** The segments and manifests whose names may not be synced yet. */
  readonly #newFiles = new Set<FileName>();

  /** The files that the disk has now were put there by the simulator, and count as synced. */
  constructor(machine: Machine, wire: Wire) {
    this.machine = machine;
    this.#wire = wire;
    this.#reader = machine.disk.observer();
    for (const file of machine.disk.list()) this.#read(file);
  }

  /** Call after each operation. Returns false if it cannot have taken anything away. */
  update(operation: DiskOperation): boolean {
    const { disk } = this.machine;
    switch (operation.type) {
      case "append":
        return false;
      case "sync":
        return disk.isDurable(operation.file) && this.#read(operation.file);
      case "sync_directory": {
        const files = [...this.#newFiles].filter((file) => disk.isDurable(file));
        this.#newFiles.clear();
        return files.map((file) => this.#read(file)).includes(true);
      }
      case "rename":
        this.#newFiles.add(operation.to);
        // A rewrite that has failed is repeated under the same name.
        if (this.#positions.manifest?.file === operation.to) this.#positions.manifest = undefined;
        return false;
      case "create":
        this.#newFiles.add(operation.file);
        return this.#shorten(operation.file);
      case "truncate":
      case "remove":
        return this.#shorten(operation.file);
      default:
        return unreachable(operation);
    }
  }

  #shorten(file: FileName): boolean {
    const kind = kindOf(file);
    if (kind === undefined) return false;
    const position = this.#positions[kind];
    if (position?.file === file) {
      if ((this.#reader.size(file) ?? 0) >= position.offset) return false;
      if (position.offset === HEADER_BYTES) this.#positions[kind] = undefined;
      else this.wrongDeletion = `deletes synced records of ${file}, which has no synced successor`;
    } else if (kind === "log") {
      const segment = fileNumber(kind, file)!;
      for (const [group, log] of this.logs) {
        dropSegment(log, segment);
        if (log.hardState?.segment === segment)
          this.wrongDeletion = `deletes ${file}, which holds the term and vote of group ${group}`;
      }
    }
    return true;
  }

  #read(file: FileName): boolean {
    const kind = kindOf(file);
    const position = kind && this.#positionIn(kind, file);
    if (position === undefined) return false;
    let takesAway = kind === "manifest";
    for (let frame; (frame = this.#nextFrame(position));) {
      if (kind === "manifest") this.#addEdit(frame.payload);
      else {
        this.batch = frame.sequence;
        takesAway = this.#addBatch(frame.payload, position.number) || takesAway;
      }
    }
    return takesAway;
  }

  /** Undefined for a file that has no header yet, or has a successor. */
  #positionIn(kind: FileKind, file: FileName): Position | undefined {
    const known = this.#positions[kind];
    if (known !== undefined && file <= known.file) return file === known.file ? known : undefined;
    const bytes = this.#bytes(file, 0, HEADER_BYTES);
    const head = bytes && decodeHeader(kind, bytes);
    if (head?.ok !== true) return undefined;
    const { identity, number } = head.header;
    this.owner = identity.store;
    if (kind === "manifest") this.manifest = emptyManifest();
    return (this.#positions[kind] = { file, number, seed: head.seed, offset: HEADER_BYTES });
  }

  /** `readFrame` would need the whole file. */
  #nextFrame(position: Position): { sequence: number; payload: Uint8Array } | undefined {
    const { file, offset, seed } = position;
    const head = this.#bytes(file, offset, FRAME_BYTES);
    if (head === undefined || readSafeU64(head, 16) !== offset) return undefined;
    if (crc32(head, 4, FRAME_BYTES, seed) !== readU32(head, 0)) return undefined;
    const payload = this.#bytes(file, offset + FRAME_BYTES, readU32(head, 24));
    if (!payload || crc32(payload, 0, payload.length, seed) !== readU32(head, 4)) return undefined;
    position.offset += FRAME_BYTES + payload.length;
    return { sequence: readSafeU64(head, 8)!, payload };
  }

  #bytes(file: FileName, offset: number, length: number): Uint8Array | undefined {
    const read = this.#reader.read(file, offset, length);
    return read.ok && read.bytes.length === length ? read.bytes : undefined;
  }

  #addBatch(payload: Uint8Array, segment: number): boolean {
    const batch = decodeBatch(payload, this.#wire);
    let takesAway = false;
    for (const record of batch.ok ? batch.value.records : []) {
      const log = this.logs.getOrInsertComputed(record.region, () => ({ base: 0, entries: [] }));
      takesAway = addRecord(log, record, segment) || takesAway;
      if (log.tombstone?.length === 0) this.logs.delete(record.region);
    }
    return takesAway;
  }

  #addEdit(payload: Uint8Array): void {
    const decoded = decodeEdit(payload, this.#wire);
    if (!decoded.ok) return;
    const [edit, { manifest }] = [decoded.value, this];
    for (const { number } of edit.removed) manifest.tables.delete(number);
    for (const { table } of edit.added) manifest.tables.add(table.number);
    for (const state of edit.applyStates) manifest.applyStates.set(state.region, state);
    for (const region of edit.forgotten) manifest.applyStates.delete(region);
    for (const region of edit.quarantined) manifest.quarantined.add(region);
    for (const region of edit.repaired) manifest.quarantined.delete(region);
    manifest.staged = edit.staged ?? manifest.staged;
    manifest.batch = Math.max(manifest.batch, edit.batch);
  }
}

function kindOf(file: FileName): FileKind | undefined {
  if (file.startsWith("log-")) return "log";
  return fileNumber("manifest", file) === undefined ? undefined : "manifest";
}

/** The snapshot in the group's log, unless a flush has replaced it. */
export function pendingSnapshot(files: SyncedFiles, group: number): Restored | undefined {
  const snapshot = files.logs.get(group)?.snapshot?.value;
  const flushed = files.manifest.applyStates.get(group)?.applied ?? 0;
  return snapshot !== undefined && snapshot.metadata.index > flushed ? snapshot : undefined;
}

/** The index up to which the disk has the group's data without its entries; 0 if it has none. */
export const storedIndex = (files: SyncedFiles, group: number): number =>
  pendingSnapshot(files, group)?.metadata.index ??
  files.manifest.applyStates.get(group)?.applied ??
  0;
