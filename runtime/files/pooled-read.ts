/** One read on a thread of libuv's pool. */
import { read } from "node:fs";
import type { ReadEffect } from "../../engine/storage/disk.ts";
import type { FilePool } from "./pool.ts";

export interface ReadRange extends Pick<ReadEffect, "file" | "offset" | "length"> {
  /** Room for the bytes, which the read may use in place of a new buffer. */
  readonly into?: Uint8Array;
}

/** The bytes, fewer only at the end of the file, and a lower bound of the disk's time. */
export type ReadDone = (outcome: Uint8Array | NodeJS.ErrnoException, waitedUs: number) => void;

/** `done` is never called before this has returned. */
export function readOnPool(pool: FilePool, range: ReadRange, done: ReadDone): void {
  let file: ReturnType<FilePool["get"]>;
  try {
    file = pool.get(range.file, "read");
  } catch (error) {
    return queueMicrotask(() => done(error as NodeJS.ErrnoException, 0));
  }
  const length = Math.max(0, Math.min(range.length, file.size - range.offset));
  const { buffer, byteOffset } = range.into ?? Buffer.allocUnsafe(length);
  const bytes = new Uint8Array(buffer, byteOffset, length);
  // A busy event loop notices a completion late. Only its idle time is certainly the disk's.
  const idleMs = performance.nodeTiming.idleTime;
  const end = (outcome: Parameters<ReadDone>[0]): void => {
    pool.release(file);
    done(outcome, 1000 * (performance.nodeTiming.idleTime - idleMs));
  };
  const readFrom = (at: number): void =>
    read(file.fd, bytes, at, length - at, range.offset + at, (error, count) => {
      if (error) end(error);
      else if (at + count === length) end(bytes);
      else if (count === 0) end(bytes.subarray(0, at));
      else readFrom(at + count);
    });
  pool.hold(file);
  return readFrom(0);
}
