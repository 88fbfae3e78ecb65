/**
 * Recovery truncates, rewrites and deletes because of what it has not found, and no checksum covers
 * an absence. So before any repair it looks again, and refuses a directory that reads differently.
 */
import { equalBytes } from "../base/bytes.ts";
import { type Damage, readExactly, unreadable } from "./damage.ts";
import { type DiskReader, type FileName, UNKNOWN_SIZE } from "./disk.ts";
import { isDataFile } from "./encryption/header.ts";
import { manifestFile, segmentFile } from "./files.ts";
import { HEADER_BYTES, type Tail } from "./frame.ts";
import type { Replay } from "./log/replay.ts";
import type { ManifestReplay } from "./lsm/manifest/manifest.ts";

const DIFFERS =
  "two reads give different results. No file was changed: check the disk, and start again";

export function confirmReads(
  reader: DiskReader,
  listed: readonly FileName[],
  { segments, tail, leftover }: Replay,
  read: ManifestReplay | undefined,
): Damage | undefined {
  const last = segments.at(-1)?.number ?? 0;
  const current = read?.manifest.number ?? 0;
  const known = new Set(listed);
  const next = [segmentFile(last + 1), manifestFile(current + 1)];
  const found = [...reader.list(), ...next.filter((file) => reader.size(file) !== undefined)];
  const unlisted = found.find((file) => !known.has(file) && isDataFile(file));
  if (unlisted !== undefined) return unreadable(unlisted, 0, DIFFERS);
  if (leftover !== undefined) {
    const size = reader.size(leftover) ?? 0;
    if (size > HEADER_BYTES || size === UNKNOWN_SIZE) return unreadable(leftover, 0, DIFFERS);
  }
  return (
    (last === 0 ? undefined : confirmEnd(reader, segmentFile(last), tail)) ??
    (read && confirmEnd(reader, manifestFile(current), read.rest))
  );
}

function confirmEnd(reader: DiskReader, file: FileName, { at, bytes }: Tail): Damage | undefined {
  if (reader.size(file) !== at + bytes.length) return unreadable(file, at, DIFFERS);
  if (bytes.length === 0) return undefined;
  // The encryption layer finds a segment's preallocated zeros only in a read of all of it.
  const from = reader.isEncrypted === true ? 0 : at;
  const again = readExactly(reader, file, from, at + bytes.length - from);
  if (!again.ok) return again;
  const isSame = equalBytes(again.bytes.subarray(at - from), bytes);
  return isSame ? undefined : unreadable(file, at, DIFFERS);
}
