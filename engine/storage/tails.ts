/**
 * What recovery does with the intact ends of the log and the manifest. After a failed sync Linux
 * keeps the pages readable but marks them clean, so a later sync succeeds without writing them.
 * Only the last write to a file can be in that state, and recovery writes it again.
 */
import { Ticket } from "../base/ids.ts";
import type { DiskOperation, DiskReader, FileName } from "./disk.ts";
import { ENCRYPTION_HEADER_BYTES } from "./encryption/header.ts";
import { manifestFile, segmentFile } from "./files.ts";
import type { Tail } from "./frame.ts";
import { endTurn, enqueue } from "./log/lane.ts";
import type { Replay } from "./log/replay.ts";
import type { ManifestReplay } from "./lsm/manifest/manifest.ts";
import { type StorageState, withLog } from "./state.ts";

/**
 * Writes the last batch and the last edit again; the other repairs sync them. The preallocated
 * zeros belong to the batch. An encrypted segment is never continued, so its zeros are freed
 * instead.
 */
export function tailRepairs(
  reader: DiskReader,
  { segments, tail, torn }: Replay,
  read: ManifestReplay | undefined,
): DiskOperation[] {
  const operations: DiskOperation[] = [];
  const last = segments.at(-1);
  if (last !== undefined) {
    const file = segmentFile(last.number);
    const fileBytes = tail.at + tail.bytes.length;
    const end = torn || reader.isEncrypted === true ? last.size : fileBytes;
    if (!torn && end < fileBytes) operations.push({ type: "truncate", file, size: end });
    operations.push(rewrite(file, tail, end));
  }
  if (read?.tail !== undefined)
    operations.push(rewrite(manifestFile(read.manifest.number), read.tail, read.manifest.size));
  return operations;
}

/** The allocation unit of common file systems. */
const BLOCK_BYTES = 4096;

/**
 * On a full disk, the only space for the next segment is what `tailRepairs` frees. An empty batch
 * claims it for that segment at once, before a flush or another program can.
 */
export function withSpaceReserved(state: StorageState, reader: DiskReader): StorageState {
  const { config, log } = state;
  const last = log.segments.at(-1);
  const free = reader.free();
  if (last === undefined) return state;
  if (free >= (config.preallocateBytes ?? 0) + BLOCK_BYTES) return state;
  const room = free + (reader.size(last.file) ?? 0) - last.size;
  const roomBytes = room - (room % BLOCK_BYTES) - ENCRYPTION_HEADER_BYTES;
  const segments = [...log.segments.slice(0, -1), { ...last, roomBytes }];
  return withLog(state, endTurn(enqueue({ ...log, segments }, [], Ticket(0))));
}

/** Writes the tail of `file` again, up to `end`. A crash meanwhile changes no synced byte. */
function rewrite(file: FileName, { at, bytes }: Tail, end: number): DiskOperation {
  return { type: "append", file, bytes: bytes.slice(0, end - at), at, isRewrite: true };
}
