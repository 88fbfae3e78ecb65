/** Writes and removes catalog files, on the storage lane that the Raft log does not wait for. */
import { nextTicket, type Ticket } from "../../base/ids.ts";
import type { DiskOperation } from "../../storage/disk.ts";
import { encodeFrame } from "../../storage/frame.ts";
import { tellStorage } from "../replica.ts";
import type { Turn } from "../turn.ts";
import { catalogFile } from "../snapshot-file.ts";
import type { PartialFile, Snapshots } from "../snapshot-state.ts";

export function updateSnapshots({ draft }: Turn, changes: Partial<Snapshots>): void {
  draft.snapshots = { ...draft.snapshots, ...changes };
}

export function newFile(turn: Turn): PartialFile {
  const number = turn.draft.snapshots.nextNumber;
  updateSnapshots(turn, { nextNumber: number + 1 });
  return { number, size: 0, chunks: 0, ticket: undefined };
}

/** The file is durable when the write of its `last` chunk completes. */
export function appendChunk(
  turn: Turn,
  { number, size, chunks }: PartialFile,
  chunk: Uint8Array,
  last: boolean,
): PartialFile {
  const file = catalogFile(number);
  const bytes = encodeFrame(number, chunks, size, chunk);
  const operations: DiskOperation[] = chunks === 0 ? [{ type: "create", file }] : [];
  operations.push({ type: "append", file, bytes });
  if (last) operations.push({ type: "sync", file }, { type: "sync_directory" });
  return { number, size: size + bytes.length, chunks: chunks + 1, ticket: write(turn, operations) };
}

export function keepFile(turn: Turn, { number }: PartialFile, index: number): void {
  updateSnapshots(turn, { files: [...turn.draft.snapshots.files, { number, index }] });
}

export function removeFile(turn: Turn, number: number): void {
  write(turn, [{ type: "remove", file: catalogFile(number) }]);
}

function write(turn: Turn, operations: readonly DiskOperation[]): Ticket {
  const ticket = nextTicket(turn.draft.ticket);
  turn.draft.ticket = ticket;
  tellStorage(turn, { type: "files", ticket, operations });
  return ticket;
}
