/**
 * A follower stages the tables that its leader sends. It deletes them only when no entry can name
 * them any more: it has applied an entry of a later term, the leader has released them, or the
 * store has no log of the region. Elapsed time releases nothing.
 */
import { assert } from "../../base/assert.ts";
import type { LogIndex, StoreId, Ticket } from "../../base/ids.ts";
import { leader, term } from "../../raft/query.ts";
import { peerIdOf } from "../../region/descriptor.ts";
import { needsTables } from "../../region/ingest.ts";
import {
  decodeTables,
  type IngestAck,
  type IngestChunk,
  type IngestRelease,
} from "../../region/ingest-messages.ts";
import { type Replica, storeOf } from "../../region/replica.ts";
import {
  AFTER_HEAD,
  creations,
  isNoticeDue,
  type Receipt,
  takePieces,
  withPiece,
  renumbered,
} from "../../region/transfer.ts";
import type { DiskOperation } from "../../storage/disk.ts";
import { isSameIngestion, waitingTables } from "../../storage/lsm/staged.ts";
import type { IngestionId, StagedTables } from "../../storage/lsm/types.ts";
import { totalBytes } from "../../storage/lsm/version.ts";
import { takeTicket } from "../context.ts";
import { logRecords, stepDisk } from "../disk/io.ts";
import { isSettled, jobOf } from "./send.ts";
import type { IncomingTables } from "./state.ts";
import type { ImportTurn } from "./turn.ts";

/**
 * Ingestions whose tables a store receives or keeps. The leader repeats its head until there is
 * room. For required tables only transfers count, because staged tables may wait for their entry.
 */
const MAX_INCOMING = 64;
/** The leader is reminded of staged tables after so many `chunkRetryMs`. */
const REMINDER_RETRIES = 5;

type Answer = Pick<IngestAck, "status" | "next">;
const STAGED: Answer = { status: "staged", next: 0 };
const REFUSED: Answer = { status: "refused", next: 0 };

export function onIngestChunk(turn: ImportTurn, store: StoreId, chunk: IngestChunk): void {
  const sender = { peer: chunk.from, store };
  const replica = turn.replicas.get(chunk.region);
  if (replica?.peer.id !== chunk.to || replica.appliedTerm > chunk.term) return;
  if (turn.tree.staged(chunk) !== undefined) return answer(turn, chunk, sender, STAGED);
  const incoming = incomingOf(turn, chunk);
  if (incoming === undefined) {
    if (chunk.sequence === 0) begin(turn, chunk, sender);
    else answer(turn, chunk, sender, { status: "more", next: 0 });
    return;
  }
  const { receipt, writing } = incoming;
  if (receipt === undefined) return;
  if (writing === undefined && chunk.sequence < receipt.wanted) {
    return answer(turn, chunk, sender, { status: "more", next: receipt.wanted });
  }
  const next = { ...incoming, sender, activeAt: turn.now.monotonicMs };
  writePieces(turn, next, withPiece(receipt, chunk));
}

/** Asks the leader for the tables of the entry at `index`. A partial transfer is kept meanwhile. */
export function requestTables(
  turn: ImportTurn,
  ingestion: IngestionId,
  sender: IncomingTables["sender"],
  index: LogIndex,
): void {
  answer(turn, ingestion, sender, { status: "missing", next: index });
  const incoming = incomingOf(turn, ingestion);
  if (incoming?.receipt !== undefined && incoming.writing === undefined)
    setIncoming(turn, { ...incoming, activeAt: turn.now.monotonicMs });
}

function begin(turn: ImportTurn, chunk: IngestChunk, sender: IncomingTables["sender"]): void {
  const { staging } = turn.storage.tree;
  const { incoming } = turn.imports;
  const counted = chunk.isRequired ? incoming.filter(({ receipt }) => receipt) : incoming;
  if (counted.length >= MAX_INCOMING) return;
  if (staging.some((other) => isSameIngestion(other, chunk))) return;
  const described = decodeTables(chunk.bytes, turn.wire) ?? [];
  const { freeBytes } = turn.disk;
  const spareBytes = freeBytes - turn.storeConfig.throttle.reserveBytes;
  // Like a snapshot, required tables may use the reserve: the region's deletes wait for them too.
  const roomBytes = chunk.isRequired ? Math.max(spareBytes, freeBytes / 2) : spareBytes;
  if (described.length === 0 || totalBytes(described) > roomBytes) {
    return answer(turn, chunk, sender, REFUSED);
  }
  const tables = described.map((table) => renumbered(table, turn.tree.reserve()));
  const staged = { region: chunk.region, term: chunk.term, id: chunk.id, tables };
  const writing = write(turn, creations(tables));
  setIncoming(turn, { ...waiting(turn, staged), sender, receipt: AFTER_HEAD, writing });
}

/** One write is under way at a time. */
function writePieces(turn: ImportTurn, incoming: IncomingTables, receipt: Receipt): void {
  if (incoming.writing !== undefined) return setIncoming(turn, { ...incoming, receipt });
  const taken = takePieces(receipt, incoming.staged.tables);
  if (taken === undefined) return refuse(turn, incoming);
  const writing = taken.operations.length === 0 ? undefined : write(turn, taken.operations);
  setIncoming(turn, { ...incoming, receipt: taken.receipt, writing });
}

function write(turn: ImportTurn, operations: readonly DiskOperation[]): Ticket {
  const ticket = takeTicket(turn);
  stepDisk(turn, { type: "files", ticket, operations });
  return ticket;
}

/** Handles the result of a file write, if it belongs to received tables. */
export function onPiecesWritten(turn: ImportTurn, ticket: Ticket, isWritten: boolean): void {
  const found = turn.imports.incoming.find(({ writing }) => writing === ticket);
  if (found?.receipt === undefined) return;
  if (!isWritten) return refuse(turn, found);
  const { staged, sender, receipt } = found;
  const incoming = { ...found, writing: undefined, activeAt: turn.now.monotonicMs };
  if (receipt.table < staged.tables.length) {
    answer(turn, staged, sender, { status: "more", next: receipt.wanted });
    return writePieces(turn, incoming, receipt);
  }
  stepDisk(turn, { type: "stage", staged });
  setIncoming(turn, { ...incoming, receipt: undefined });
}

export function onTablesStaged(turn: ImportTurn, staged: StagedTables): void {
  answer(turn, staged, incomingOf(turn, staged)?.sender, STAGED);
}

export function onIngestRelease(turn: ImportTurn, release: IngestRelease): void {
  const incoming = incomingOf(turn, release);
  if (incoming !== undefined) setIncoming(turn, { ...incoming, releaseAt: release.index });
}

export function tickReceiving(turn: ImportTurn): void {
  const { tree } = turn.storage;
  if (turn.imports.incoming.length + tree.staged.length === 0) return;
  for (const incoming of turn.imports.incoming) {
    const isKept = incoming.receipt !== undefined || tree.staging.includes(incoming.staged);
    if (!isKept) forget(turn, incoming);
    else if (turn.tree.staged(incoming.staged) === undefined) tickTransfer(turn, incoming);
  }
  for (const staged of waitingTables(tree)) {
    if (jobOf(turn, staged) !== undefined) continue;
    const incoming = incomingOf(turn, staged) ?? waiting(turn, staged);
    const replica = turn.replicas.get(staged.region);
    if (replica === undefined) releaseWithoutReplica(turn, incoming);
    else if (isObsolete(turn, incoming, replica)) {
      assert(!needsTables(replica, staged, turn.wire), "no entry names released tables");
      stepDisk(turn, { type: "unstage", staged });
    } else setIncoming(turn, { ...remind(turn, incoming, replica), absentAt: undefined });
  }
}

/** A later epoch has removed the replica, or a restart has unloaded one that had no log yet. */
function releaseWithoutReplica(turn: ImportTurn, incoming: IncomingTables): void {
  const { staged, absentAt } = incoming;
  // A split may create the replica again, with the log that it had or with the tables' entry.
  if ((turn.replicas.sleeping(staged.region)?.entries.length ?? 0) > 0) return;
  if (absentAt === undefined) {
    logRecords(turn);
    setIncoming(turn, { ...incoming, absentAt: takeTicket(turn) });
  } else if (turn.disk.unsynced.every(({ ticket }) => ticket > absentAt))
    stepDisk(turn, { type: "unstage", staged });
}

/** Reports a slow write, and ends a transfer whose write hangs or whose leader has given it up. */
function tickTransfer(turn: ImportTurn, incoming: IncomingTables): void {
  const { staged, sender, receipt, writing, activeAt, noticeAt = activeAt } = incoming;
  const { chunkRetryMs, snapshotGiveUpMs } = turn.regionConfig;
  const now = turn.now.monotonicMs;
  const quietMs = now - Math.max(activeAt, noticeAt);
  const notify = (status: Answer["status"]): void => {
    answer(turn, staged, sender, { status, next: receipt?.wanted ?? 0 });
    setIncoming(turn, { ...incoming, noticeAt: now });
  };
  // After the last piece, the manifest is written.
  const isWriting = writing !== undefined || receipt === undefined;
  if (now - activeAt <= snapshotGiveUpMs) {
    if (isWriting && isNoticeDue(quietMs)) notify("writing");
  } else if (!isWriting && mayContinue(turn, incoming)) {
    if (quietMs >= chunkRetryMs) notify("waiting");
  } else if (receipt !== undefined) refuse(turn, incoming);
}

/** Only the leader knows whether the next piece is on a slow link. */
function mayContinue(turn: ImportTurn, { staged, releaseAt }: IncomingTables): boolean {
  const raft = turn.replicas.get(staged.region)?.raft;
  if (raft === undefined || releaseAt !== undefined) return false;
  return term(raft) === staged.term && leader(raft) !== undefined;
}

function isObsolete(
  turn: ImportTurn,
  { staged, releaseAt }: IncomingTables,
  replica: Replica,
): boolean {
  // A snapshot counts once it is durable.
  if (replica.raft.restoring !== undefined) return false;
  if (replica.appliedTerm > staged.term || isSettled(turn, replica, staged)) return true;
  return releaseAt !== undefined && replica.applied >= releaseAt;
}

function remind(turn: ImportTurn, incoming: IncomingTables, replica: Replica): IncomingTables {
  const now = turn.now.monotonicMs;
  if (now - incoming.activeAt < REMINDER_RETRIES * turn.regionConfig.chunkRetryMs) return incoming;
  const peer = term(replica.raft) === incoming.staged.term ? leader(replica.raft) : undefined;
  const store = peer === undefined ? undefined : storeOf(replica, peer);
  if (peer !== undefined && store !== undefined && store !== turn.store) {
    answer(turn, incoming.staged, { peer, store }, STAGED);
  }
  return { ...incoming, activeAt: now };
}

function refuse(turn: ImportTurn, incoming: IncomingTables): void {
  answer(turn, incoming.staged, incoming.sender, REFUSED);
  turn.tree.discard(incoming.staged.tables.map(({ number }) => number));
  forget(turn, incoming);
}

function answer(
  turn: ImportTurn,
  { region, term: at, id }: IngestionId,
  sender: IncomingTables["sender"],
  { status, next }: Answer,
): void {
  const replica = turn.replicas.get(region);
  if (sender === undefined || replica === undefined) return;
  const address = { region, from: peerIdOf(replica.peer), to: sender.peer, term: at, id };
  const message = { type: "ingest_ack", ...address, status, next } as const;
  turn.effects.push({ type: "send", to: sender.store, message });
}

const waiting = (turn: ImportTurn, staged: StagedTables): IncomingTables => ({
  staged,
  sender: undefined,
  receipt: undefined,
  writing: undefined,
  activeAt: turn.now.monotonicMs,
  releaseAt: undefined,
});

const incomingOf = ({ imports }: ImportTurn, id: IngestionId): IncomingTables | undefined =>
  imports.incoming.find(({ staged }) => isSameIngestion(staged, id));

function setIncoming(turn: ImportTurn, incoming: IncomingTables): void {
  forget(turn, incoming);
  turn.imports = { ...turn.imports, incoming: [...turn.imports.incoming, incoming] };
}

function forget(turn: ImportTurn, { staged }: IncomingTables): void {
  const incoming = turn.imports.incoming.filter((other) => other.staged !== staged);
  turn.imports = { ...turn.imports, incoming };
}
