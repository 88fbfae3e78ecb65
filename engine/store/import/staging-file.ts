/**
 * The file in which an upload waits for its ingestion. It is a sequence of frames, each of which
 * becomes one write:
 *
 *   length of the body (u32), CRC-32 of the body (u32), body: `import_sstpb.WriteBatch`
 *
 * It is named like a table, but no manifest lists it, so the next start deletes it.
 */
import { readU32, writeU32 } from "../../base/big-endian.ts";
import { concatBytes } from "../../base/bytes.ts";
import { crc32 } from "../../base/checksum.ts";
import { WriteBatch } from "../../protocol/gen/import_sstpb.ts";
import type { DiskReader } from "../../storage/disk.ts";
import { tableFile } from "../../storage/table/file.ts";
import type { Upload } from "./state.ts";

const HEADER_BYTES = 8;
const FRAME_PAIRS = 512;

/** A frame has at most `frameBytes` of keys and values, or a single pair. */
export function encodeFrames({ commitTs, pairs }: WriteBatch, frameBytes: number): Uint8Array {
  const parts: Uint8Array[] = [];
  for (let start = 0, end = 0; start < pairs.length; start = end) {
    for (let bytes = 0; end < pairs.length && end - start < FRAME_PAIRS; end++) {
      bytes += pairs[end]!.key.length + pairs[end]!.value.length;
      if (bytes > frameBytes && end > start) break;
    }
    const body = WriteBatch.encode({ commitTs, pairs: pairs.slice(start, end) });
    const header = new Uint8Array(HEADER_BYTES);
    writeU32(crc32(body), header, writeU32(body.length, header, 0));
    parts.push(header, body);
  }
  return concatBytes(parts);
}

/** The first frame that has not been ingested; undefined if it is unreadable or corrupt. */
export function readFrame(
  disk: DiskReader,
  { file, ingested, bytes }: Upload,
): { readonly batch: WriteBatch; readonly end: number } | undefined {
  if (file === undefined) return undefined;
  const header = disk.read(tableFile(file), ingested, HEADER_BYTES);
  if (!header.ok || header.bytes.length < HEADER_BYTES) return undefined;
  const length = readU32(header.bytes, 0);
  const end = ingested + HEADER_BYTES + length;
  if (length === 0 || end > bytes) return undefined;
  const body = disk.read(tableFile(file), end - length, length);
  if (!body.ok || crc32(body.bytes) !== readU32(header.bytes, 4)) return undefined;
  const decoded = WriteBatch.decode(body.bytes);
  return decoded.ok ? { batch: decoded.value, end } : undefined;
}
