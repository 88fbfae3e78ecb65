/** Files of which a read has failed. The next failure may take seconds, so no attempt blocks. */
import type { DiskFill, DiskRead, FileName } from "../disk.ts";

export const IO_ERROR = { ok: false, reason: "io_error" } as const;
const SLOW_FAILURE_US = 500_000;

type Result = DiskRead | DiskFill;

const isIoError = (result: Result): boolean => !result.ok && result.reason === "io_error";

export class FailingFiles extends Set<FileName> {
  /**
   * The reads that have failed slowly in this step. A start has to block, and may need one bad
   * sector for each compare-and-swap in its log.
   */
  #slow: Set<string> | undefined;

  beginStep(): void {
    this.#slow = undefined;
  }

  note(file: FileName, result: Result): void {
    if (isIoError(result)) this.add(file);
  }

  noteBlocking(
    file: FileName,
    offset: number,
    length: number,
    result: Result,
    tookUs: number = 0,
  ): void {
    if (!isIoError(result)) return;
    this.add(file);
    if (tookUs >= SLOW_FAILURE_US) (this.#slow ??= new Set()).add(`${file} ${offset} ${length}`);
  }

  hasFailedSlowly(file: FileName, offset: number, length: number): boolean {
    return this.#slow?.has(`${file} ${offset} ${length}`) === true;
  }
}
