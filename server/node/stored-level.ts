import { BASE_LEVEL, type FeatureLevel } from "../../engine/base/features.ts";
import type { DiskReader } from "../../engine/storage/disk.ts";
import { fileNumber } from "../../engine/storage/files.ts";
import { decodeHeader, HEADER_BYTES } from "../../engine/storage/frame.ts";

/**
 * The feature level that a directory has recorded, without a replay of its log. Undefined if it is
 * empty, or if no segment has a readable header.
 */
export function storedLevel(reader: DiskReader): FeatureLevel | undefined {
  const segments = reader.list().filter((file) => fileNumber("log", file) !== undefined);
  for (const file of segments.sort().reverse()) {
    const read = reader.read(file, 0, HEADER_BYTES);
    const head = read.ok ? decodeHeader("log", read.bytes) : undefined;
    if (head?.ok === true) return head.header.level ?? BASE_LEVEL;
    // A later release has written it, which opening the directory reports.
    if (head?.reason === "version") return undefined;
  }
  return undefined;
}
