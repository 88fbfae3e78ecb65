/** The errors with which `open` refuses a directory, and an exact read that reports them. */
import { type DiskReader, type FileName, UNKNOWN_SIZE } from "./disk.ts";

/** Corrupt or unreadable bytes, with their file and offset. */
export interface Damage {
  readonly ok: false;
  readonly reason: "corrupt" | "unreadable";
  readonly file: FileName;
  readonly offset: number;
  /** A human-readable explanation. */
  readonly detail: string;
}

export const corrupt = (file: FileName, offset: number, detail: string): Damage => ({
  ok: false,
  reason: "corrupt",
  file,
  offset,
  detail,
});

export const unreadable = (file: FileName, offset: number, detail: string): Damage => ({
  ok: false,
  reason: "unreadable",
  file,
  offset,
  detail,
});

export const NO_SIZE = "the size of the file cannot be read";

/** Exactly `length` bytes from `offset` of a file that has them. */
export function readExactly(
  reader: DiskReader,
  file: FileName,
  offset: number,
  length: number,
): { readonly ok: true; readonly bytes: Uint8Array } | Damage {
  if (length === UNKNOWN_SIZE) return unreadable(file, offset, NO_SIZE);
  const read = reader.read(file, offset, length);
  if (!read.ok) return unreadable(file, offset, `read failed: ${read.reason}`);
  if (read.bytes.length < length) {
    const end = offset + read.bytes.length;
    return unreadable(file, end, `short read: ${read.bytes.length} of ${length} bytes`);
  }
  return read;
}
