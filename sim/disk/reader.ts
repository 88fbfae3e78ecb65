/** Readers of a simulated disk other than its store. */
import type { DiskFill, DiskRead, DiskReader } from "../../engine/storage/disk.ts";

/** `disk`, with reads that go through `read`. */
export const readerOf = (
  disk: Omit<DiskReader, "read" | "readInto">,
  read: DiskReader["read"],
): DiskReader => ({
  isEncrypted: disk.isEncrypted === true,
  list: () => disk.list(),
  size: (file) => disk.size(file),
  read,
  readInto: (file, offset, length, into) => filled(read(file, offset, length), into),
  free: () => disk.free(),
});

/** What was read, moved into `into`. */
export function filled(read: DiskRead, into: Uint8Array): DiskFill {
  if (!read.ok) return read;
  into.set(read.bytes);
  return { ok: true, length: read.bytes.length };
}
