/** A fault of a disk's reads that changes no byte, and so can pass. Checkers do not see it. */
import {
  type DiskRead,
  type DiskReader,
  type FileName,
  UNKNOWN_SIZE,
} from "../../engine/storage/disk.ts";
import { readerOf } from "./reader.ts";

export const READ_FAULTS = ["read_error", "wrong_read", "absent_file"] as const;

/** Only scenarios that name these get them. `kernel/machines/reads.ts` adds their delays. */
export const DEVICE_FAULTS = ["slow_error", "stat_error", "no_descriptors"] as const;

export interface ReadFault {
  readonly kind: (typeof READ_FAULTS | typeof DEVICE_FAULTS)[number];
  readonly affects: (file: FileName) => boolean;
  /** Only every so many reads fail or are wrong. */
  readonly period: number;
  /** The reads of affected files so far. */
  reads: number;
  /** Called whenever the process gets a false answer. */
  readonly onHit: (file: FileName) => void;
}

/** `files` as a process sees them under the current fault of `disk`. */
export function faultyReader(
  files: DiskReader,
  disk: { readonly readFault: ReadFault | undefined; readonly hidden: Set<FileName> },
): DiskReader {
  const hits = (kind: ReadFault["kind"], file: FileName): boolean => {
    const fault = disk.readFault;
    if (fault?.kind !== kind || !fault.affects(file)) return false;
    fault.onHit(file);
    return true;
  };
  const isAbsent = (file: FileName): boolean => hits("absent_file", file);
  const read = (file: FileName, offset: number, length: number): DiskRead => {
    const result = files.read(file, offset, length);
    const fault = disk.readFault;
    if (fault === undefined || !result.ok || !fault.affects(file)) return result;
    if (isAbsent(file)) return { ok: false, reason: "missing" };
    // With a period of 1 the inode is unreadable, so the file cannot be opened either.
    if (fault.kind === "no_descriptors" || (fault.kind === "stat_error" && fault.period > 1))
      return result;
    if (++fault.reads % fault.period !== 0) return result;
    fault.onHit(file);
    if (fault.kind !== "wrong_read") return { ok: false, reason: "io_error" };
    return { ok: true, bytes: misread(result.bytes, fault.reads) };
  };
  return {
    ...readerOf(files, read),
    list() {
      for (const file of files.list()) if (isAbsent(file)) disk.hidden.add(file);
      return files.list().filter((file) => !isAbsent(file));
    },
    size(file) {
      const size = isAbsent(file) ? undefined : files.size(file);
      return size !== undefined && hits("stat_error", file) ? UNKNOWN_SIZE : size;
    },
  };
}

/**
 * Changes a byte, mostly near the end of the data, where a log looks torn. Successive reads differ:
 * a last write that always reads alike, and wrong, cannot be told from one that a crash has torn.
 */
function misread(right: Uint8Array, nth: number): Uint8Array {
  const bytes = right.slice();
  const length = bytes.findLastIndex((byte) => byte !== 0) + 1;
  if (length === 0) return bytes;
  const at = length - 1 - ((nth * 7919) % (nth % 4 === 0 ? length : Math.min(length, 16)));
  bytes[at] = bytes[at]! ^ (1 + (nth % 255));
  return bytes;
}
