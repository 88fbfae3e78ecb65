/**
 * The disk port. The engine changes a disk only by `write` effects and by the slices of its jobs,
 * and reads it through `DiskReader` or by `read` effects. Effects of one lane are performed one
 * after another in the order they were given; the two lanes and the jobs run side by side, and
 * touch different files.
 *
 * A store's directory is flat: a file name is one or more of `a-z 0-9 . -`.
 *
 * What a crash leaves: any subset of the sectors written since a file's last completed `sync`,
 * each old, new or torn; any subset of the creations, renames and removals since the last
 * completed `sync_directory`.
 */
import type { Crc32 } from "../base/checksum.ts";
import type { Xxh32 } from "../base/xxhash.ts";
import type { Ticket } from "../base/ids.ts";

export type FileName = string;

export type DiskOperation =
  /** Makes an empty file, or empties an existing one. */
  | { readonly type: "create"; readonly file: FileName }
  /** Writes at the end, or at `at`, where the file has only preallocated zeros. Keeps `bytes`. */
  | {
      readonly type: "append";
      readonly file: FileName;
      readonly bytes: Uint8Array;
      readonly at?: number;
      /** The file has these bytes at `at` already, but perhaps only in the page cache. */
      readonly isRewrite?: true;
    }
  | { readonly type: "truncate"; readonly file: FileName; readonly size: number }
  /** Makes contents and size durable. */
  | { readonly type: "sync"; readonly file: FileName }
  /** Atomic; replaces `to`. */
  | { readonly type: "rename"; readonly file: FileName; readonly to: FileName }
  | { readonly type: "remove"; readonly file: FileName }
  /** Makes creations, renames and removals durable. */
  | { readonly type: "sync_directory" };

/**
 * Perform `operations` in order; then input `written` with the ticket, or `write_failed` at the
 * first failure (the rest is then not attempted).
 */
export interface WriteEffect {
  readonly type: "write";
  readonly lane: Lane;
  /** Both lanes share one ticket counter. */
  readonly ticket: Ticket;
  readonly operations: readonly DiskOperation[];
}

/**
 * A sync never fails with `no_space`: data that it cannot write for lack of space is lost, which is
 * an `io_error`. After a failed `sync`, nothing written to that file since the last successful one
 * can be trusted. The page cache may have dropped it, or may keep it and never write it, even for a
 * later process and a later sync.
 */
export type DiskFailure = "no_space" | "io_error" | "missing" | Denial;

/** The process may not change the file. That says nothing about the disk or the data. */
export type Denial = "permission_denied" | "read_only";

const REMEDIES: Readonly<Record<Denial, string>> = {
  permission_denied:
    "permission denied. Run as the owner of the data directory, or give this user the right to read and write it and its files",
  read_only: "the file system is read-only. Mount it for writing, or use another directory",
};

export const isDenial = (reason: string): reason is Denial => Object.hasOwn(REMEDIES, reason);

/** The reason, for a message. That of a denial includes the remedy. */
export const describeFailure = (reason: string): string =>
  isDenial(reason) ? REMEDIES[reason] : reason;

/** Why a node has stopped writing. */
export const describeStop = (reason: DiskFailure, file: FileName): string =>
  isDenial(reason) ? `cannot write ${file}: ${REMEDIES[reason]}` : `the disk has failed at ${file}`;

/** Each lane is its own write queue, so that the log never waits for a table write. */
export type Lane = "log" | "table";

export type DiskInput =
  | { readonly type: "written"; readonly ticket: Ticket }
  | {
      readonly type: "write_failed";
      readonly ticket: Ticket;
      readonly reason: DiskFailure;
      readonly file: FileName;
    };

/**
 * Read as `DiskReader.read` does, beside other reads and without delaying a write; then input
 * `read_done`. The file does not change any more, but it may be removed meanwhile.
 */
export interface ReadEffect {
  readonly type: "read";
  /** Reads have their own ticket counter. */
  readonly ticket: Ticket;
  readonly file: FileName;
  readonly offset: number;
  readonly length: number;
}

export interface ReadInput {
  readonly type: "read_done";
  readonly ticket: Ticket;
  readonly result: DiskRead;
  /** A lower bound on the read's latency, in microseconds. */
  readonly waitedUs: number;
}

/** `pending` comes only from `table/disk-reads.ts`: an asynchronous read is needed first. */
export type ReadFailure = DiskFailure | "pending";

/**
 * A failed read describes the file: it is `missing`, or the device cannot return its bytes
 * (`io_error`). An error that says nothing about the data ends the process instead.
 */
export type DiskRead =
  | { readonly ok: true; readonly bytes: Uint8Array }
  | { readonly ok: false; readonly reason: ReadFailure };

/** On success, `length` bytes were read into the buffer. */
export type DiskFill =
  | { readonly ok: true; readonly length: number }
  | { readonly ok: false; readonly reason: ReadFailure };

/** The size of a file whose metadata the device cannot return. */
export const UNKNOWN_SIZE: number = -1;

/** Synchronous reads of one store's directory. */
export interface DiskReader {
  /**
   * Set by the encryption layer. A node must then append only to files that it has created since
   * it started, and never write different bytes after a truncation.
   */
  readonly isEncrypted?: boolean;
  /** Set by a host that has faster code for them than the engine. */
  readonly crc32?: Crc32 | undefined;
  readonly xxh32?: Xxh32 | undefined;
  /**
   * Set by a host that keeps nothing of a finished write. Returns `size` bytes for the log's next
   * batch, and may reuse those of the last, because one write of the log is in flight at most.
   */
  readonly logBuffer?: ((size: number) => Uint8Array) | undefined;
  /** All files, in ascending order of name. */
  list(): readonly FileName[];
  /** Size in bytes or `UNKNOWN_SIZE`; undefined where there is no such file. */
  size(file: FileName): number | undefined;
  /** True if the process has no descriptor left for the file. A `read` effect waits for one. */
  lacksDescriptor?(file: FileName): boolean;
  /** True if the process lacks the permission to open the file. A read would end the process. */
  isDenied?(file: FileName): boolean;
  /**
   * Up to `length` bytes from `offset`; fewer only at the end of the file. The caller may keep
   * them.
   */
  read(file: FileName, offset: number, length: number): DiskRead;
  /** As `read`, into the first `length` bytes of the caller's buffer `into` (borrowed). */
  readInto(file: FileName, offset: number, length: number, into: Uint8Array): DiskFill;
  /** Free space in bytes. Other programs may share it. */
  free(): number;
  /** The current size of the file system in bytes. Absent or 0 if it has none. */
  capacity?(): number;
}
