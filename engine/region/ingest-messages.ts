/**
 * Messages with which a leader stages the tables of an ingestion on its followers.
 *
 *   ingest_chunk    [30, region, from, to, term, id, sequence, last, bytes]    33 if it is required
 *   ingest_ack      [31, region, from, to, term, id, next, status]    status: a place in `STATUSES`
 *   ingest_release  [32, region, from, to, term, id, index]
 *
 * Piece 0 is `[table, …]`. `bytes` must come last, because the transport appends them.
 */
import type { LogIndex, PeerId, RegionId, Term } from "../base/ids.ts";
import {
  expectBoolean,
  expectBytes,
  expectChoice,
  expectCount,
  expectList,
  type Wire,
} from "../base/wire.ts";
import { readTable, tableToTuple } from "../storage/table-codec.ts";
import type { IngestionId } from "../storage/lsm/types.ts";
import type { TableMeta } from "../storage/table/types.ts";
import type { Piece } from "./types.ts";

export type IngestMessage = IngestChunk | IngestAck | IngestRelease;

export interface IngestAddress extends IngestionId {
  readonly from: PeerId;
  readonly to: PeerId;
}

export interface IngestChunk extends IngestAddress, Piece {
  readonly type: "ingest_chunk";
  /**
   * Set if the entry that ingests the tables is already in the leader's log, and the receiver has
   * asked for them.
   */
  readonly isRequired?: true;
}

/**
 * `staged` promises that the tables survive a restart. It is repeated until they are released, and
 * so is `waiting`, for partial tables whose next piece is overdue. `writing` says that the disk is
 * busy with pieces that have arrived. `missing` asks for the tables of the entry at index `next`.
 */
export interface IngestAck extends IngestAddress {
  readonly type: "ingest_ack";
  readonly next: number;
  readonly status: (typeof STATUSES)[number];
}

/** No entry after `index` will name these tables. */
export interface IngestRelease extends IngestAddress {
  readonly type: "ingest_release";
  readonly index: LogIndex;
}

const [CHUNK, ACK, RELEASE, REQUIRED_CHUNK] = [30, 31, 32, 33];
const STATUSES = ["more", "staged", "refused", "writing", "waiting", "missing"] as const;

export const isIngestTag = (tag: unknown): boolean =>
  tag === CHUNK || tag === ACK || tag === RELEASE || tag === REQUIRED_CHUNK;

export function ingestToTuple(m: IngestMessage): readonly unknown[] {
  const address = [m.region, m.from, m.to, m.term, m.id];
  if (m.type === "ingest_chunk")
    return [m.isRequired ? REQUIRED_CHUNK : CHUNK, ...address, m.sequence, m.last, m.bytes];
  if (m.type === "ingest_ack") return [ACK, ...address, m.next, STATUSES.indexOf(m.status)];
  return [RELEASE, ...address, m.index];
}

export function ingestFromTuple(t: readonly unknown[]): IngestMessage {
  const address: IngestAddress = {
    region: expectCount(t[1], "region") as RegionId,
    from: expectCount(t[2], "sender") as PeerId,
    to: expectCount(t[3], "receiver") as PeerId,
    term: expectCount(t[4], "term") as Term,
    id: expectCount(t[5], "ingestion id"),
  };
  const position = expectCount(t[6], "position");
  if (t[0] === RELEASE) return { type: "ingest_release", ...address, index: position as LogIndex };
  if (t[0] === ACK) {
    const status = STATUSES[expectChoice(t[7], [0, 1, 2, 3, 4, 5], "status")];
    return { type: "ingest_ack", ...address, next: position, status };
  }
  const [last, bytes] = [expectBoolean(t[7], "last"), expectBytes(t[8], "piece")];
  const chunk = { type: "ingest_chunk", ...address, sequence: position, last, bytes } as const;
  return t[0] === REQUIRED_CHUNK ? { ...chunk, isRequired: true } : chunk;
}

export const encodeTables = (tables: readonly TableMeta[], wire: Wire): Uint8Array =>
  wire.encode(tables.map(tableToTuple));

export function decodeTables(bytes: Uint8Array, wire: Wire): readonly TableMeta[] | undefined {
  const decoded = wire.decodeWith(bytes, (value) => expectList(value, readTable, "tables"));
  return decoded.ok ? decoded.value : undefined;
}
