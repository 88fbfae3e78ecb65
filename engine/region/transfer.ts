/**
 * Sends table files from one store to another, for a snapshot or an ingestion. Piece 0 describes
 * the tables, and the others are their bytes in order. The sender keeps a window of pieces in
 * flight. The receiver acknowledges what it has written, so the sender waits for the receiver's
 * disk, and checks each file against its CRC-32.
 *
 * No step reads the bytes. The drivers do, in `sentMessage` and `receivedMessage` or as those do.
 */
import { assert } from "../base/assert.ts";
import { EMPTY_BYTES } from "../base/bytes.ts";
import { type Crc32, joinedCrc32 } from "../base/checksum.ts";
import type { DiskOperation, DiskReader } from "../storage/disk.ts";
import { tableFile } from "../storage/table/file.ts";
import type { TableMeta } from "../storage/table/types.ts";
import type { FileRange, Piece, SendEffect, StoreMessage } from "./types.ts";

/** The most pieces of one transfer in flight. A receiver drops those beyond. */
export const MAX_WINDOW = 8;

/** The transfers of a store share one window, which bounds the memory of pieces in flight. */
export const windowShare = (window: number, transfers: number): number =>
  Math.max(1, Math.floor(window / Math.max(1, transfers)));

/** The sender's side. Times are monotonic. */
export interface Window {
  /** The first piece that is not acknowledged. */
  readonly sequence: number;
  /** The first piece that has not been sent. */
  readonly next: number;
  /**
   * When `sequence` got its value, and when it was last repeated or got its value. See `postponed`.
   */
  readonly cutAt: number;
  readonly sentAt: number;
}

/** A new window, and the pieces to send now. */
export interface Moved {
  readonly window: Window;
  readonly pieces: readonly number[];
}

export const openWindow = (now: number): Moved => ({
  window: { sequence: 0, next: 1, cutAt: now, sentAt: now },
  pieces: [0],
});

/** The receiver wants piece `wanted` of `last`; 0 after a restart. Undefined if that is no news. */
export function slideWindow(
  old: Window,
  wanted: number,
  last: number,
  size: number,
  now: number,
): Moved | undefined {
  if (wanted === 0) return openWindow(now);
  if (wanted <= old.sequence || wanted > last) return undefined;
  const next = Math.max(old.next, wanted);
  return fillWindow({ sequence: wanted, next, cutAt: now, sentAt: now }, last, size);
}

/** Sends what fits. A sender that has to wait takes `next` back to that piece. */
export function fillWindow(old: Window, last: number, size: number): Moved {
  const { sequence, next: from, cutAt, sentAt } = old;
  const next = Math.max(from, Math.min(sequence + size, last + 1));
  const pieces = Array.from({ length: next - from }, (_, i) => from + i);
  return { window: { sequence, next, cutAt, sentAt }, pieces };
}

/** After a timeout. The acknowledgement of this piece fills the window again. */
export const repeatPiece = ({ sequence, cutAt }: Window, now: number): Moved => ({
  window: { sequence, next: sequence + 1, cutAt, sentAt: now },
  pieces: [sequence],
});

/** A piece has been in transit since `sentAt`. That time counts towards no timeout. */
export const postponed = <W extends Window>(window: W, now: number): W => ({
  ...window,
  cutAt: window.cutAt + (now - window.sentAt),
  sentAt: now,
});

/** A received table under this store's number. Its checksums still depend on its first number. */
export function renumbered(received: TableMeta, number: number): TableMeta {
  return { ...received, number, writtenAs: received.writtenAs ?? received.number };
}

/** Where a piece lies. */
export interface PiecePlace {
  readonly table: TableMeta;
  readonly offset: number;
  readonly length: number;
}

/** How many pieces of at most `pieceBytes` bytes `tables` are cut into, besides the head. */
export const pieceCount = (tables: readonly TableMeta[], pieceBytes: number): number =>
  tables.reduce((sum, { size }) => sum + Math.ceil(size / pieceBytes), 0);

/** The place of piece `sequence` (from 1 on); undefined behind the last one. */
export function pieceAt(
  tables: readonly TableMeta[],
  sequence: number,
  pieceBytes: number,
): PiecePlace | undefined {
  let before = sequence - 1;
  for (const table of tables) {
    const count = Math.ceil(table.size / pieceBytes);
    if (before < count) {
      const offset = before * pieceBytes;
      return { table, offset, length: Math.min(pieceBytes, table.size - offset) };
    }
    before -= count;
  }
  return undefined;
}

export const rangeOfPiece = ({ table, offset, length }: PiecePlace): FileRange => ({
  file: tableFile(table.number),
  offset,
  length,
});

export type PieceMessage = Extract<StoreMessage, Piece>;

export const isPiece = (message: StoreMessage): message is PieceMessage =>
  message.type === "snapshot_chunk" || message.type === "ingest_chunk";

/** For a driver: the message that `effect` sends. */
export function sentMessage({ message, range }: SendEffect, disk: DiskReader): StoreMessage {
  if (range === undefined || !isPiece(message)) return message;
  const read = disk.read(range.file, range.offset, range.length);
  const isWhole = read.ok && read.bytes.length === range.length;
  return { ...message, bytes: isWhole ? read.bytes : EMPTY_BYTES };
}

/** For a driver: `message` as an input of the receiver. */
export const receivedMessage = (message: StoreMessage, crc32: Crc32): StoreMessage =>
  isPiece(message)
    ? { ...message, crc32: crc32(message.bytes, 0, message.bytes.length, 0) }
    : message;

/** The receiver's side. */
export interface Receipt {
  /** The next piece to write. */
  readonly wanted: number;
  /**
   * The index of the table to which the next piece belongs. `received` counts the bytes of that
   * table that have arrived, and `crc32` is their checksum.
   */
  readonly table: number;
  readonly received: number;
  readonly crc32: number;
  /** Pieces that wait for an earlier one or for the disk. */
  readonly early: readonly Piece[];
}

export const AFTER_HEAD: Receipt = { wanted: 1, table: 0, received: 0, crc32: 0, early: [] };

/** Well below the time after which a sender repeats a piece. */
const NOTICE_MS = 250;

/** Whether to tell the sender that a write goes on, `quietMs` after its start or last notice. */
export const isNoticeDue = (quietMs: number): boolean => quietMs >= NOTICE_MS;

export const creations = (tables: readonly TableMeta[]): readonly DiskOperation[] =>
  tables.length === 0
    ? [{ type: "sync_directory" }]
    : tables.map(({ number }) => ({ type: "create", file: tableFile(number) }));

/** Keeps `piece` if it is new and within the window. */
export function withPiece<R extends Receipt>(receipt: R, piece: Piece): R {
  const { wanted, early } = receipt;
  const { sequence } = piece;
  if (sequence < wanted || sequence >= wanted + MAX_WINDOW) return receipt;
  if (early.some((other) => other.sequence === sequence)) return receipt;
  return { ...receipt, early: [...early, piece] };
}

/**
 * Takes the pieces that are next in order, if any. Undefined if they are not what `tables`
 * describe. All files are durable after the operations for the last piece.
 */
export function takePieces(
  receipt: Receipt,
  tables: readonly TableMeta[],
): { readonly receipt: Receipt; readonly operations: readonly DiskOperation[] } | undefined {
  let { wanted, table: at, received, crc32: running } = receipt;
  const operations: DiskOperation[] = [];
  for (const { sequence, last, bytes, crc32 } of receipt.early.toSorted(
    (a, b) => a.sequence - b.sequence,
  )) {
    if (sequence !== wanted) break;
    const table = tables[at];
    received += bytes.length;
    assert(crc32 !== undefined, "the driver computes the checksum of a piece");
    running = joinedCrc32(running, crc32, bytes.length);
    if (table === undefined || bytes.length === 0 || received > table.size) return undefined;
    const isWhole = received === table.size;
    if (last !== (isWhole && at + 1 === tables.length)) return undefined;
    if (isWhole && running !== table.crc32) return undefined;
    const file = tableFile(table.number);
    operations.push({ type: "append", file, bytes });
    wanted += 1;
    if (!isWhole) continue;
    operations.push({ type: "sync", file });
    if (last) operations.push({ type: "sync_directory" });
    [at, received, running] = [at + 1, 0, 0];
  }
  const early = receipt.early.filter(({ sequence }) => sequence >= wanted);
  return { receipt: { wanted, table: at, received, crc32: running, early }, operations };
}
