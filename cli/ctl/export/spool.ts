/** A temporary file without a name, which the system removes however the process ends. */
import { randomUUID } from "node:crypto";
import { closeSync, openSync, readSync, unlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { problemOf } from "../../../runtime/problem.ts";
import { usage } from "../live/input.ts";

export interface Extent {
  readonly offset: number;
  readonly length: number;
}

export class Spool {
  /** Opened by the first append. */
  #fd: number | undefined;
  #size = 0;

  append(bytes: Uint8Array): Extent {
    try {
      if (this.#fd === undefined) {
        const path = join(tmpdir(), `rutile-import-${randomUUID()}`);
        this.#fd = openSync(path, "wx+", 0o600);
        unlinkSync(path);
      }
      writeFileSync(this.#fd, bytes);
    } catch (error) {
      usage(`cannot write a temporary file in ${tmpdir()} (TMPDIR): ${problemOf(error)}`);
    }
    this.#size += bytes.length;
    return { offset: this.#size - bytes.length, length: bytes.length };
  }

  /** The result has an `ArrayBuffer` of its own. */
  read({ offset, length }: Extent): Buffer {
    const bytes = Buffer.allocUnsafeSlow(length);
    if (readSync(this.#fd!, bytes, 0, length, offset) < length)
      usage(`cannot read a temporary file in ${tmpdir()}`);
    return bytes;
  }

  close(): void {
    if (this.#fd !== undefined) closeSync(this.#fd);
    [this.#fd, this.#size] = [undefined, 0];
  }
}
