/**
 * Sends the pieces of tables that a store's step has only named. Each is read on the thread pool
 * into a buffer that is reused, and given to the socket without a copy.
 */
import type { Ticket } from "../../engine/base/ids.ts";
import type { FileRange } from "../../engine/region/types.ts";
import type { NodeDisk } from "../../runtime/files/node-disk.ts";
import type { Logger } from "../../runtime/log.ts";

/** Later pieces are dropped while the disk hangs. Their transfers repeat them. */
const MAX_QUEUED = 256;
const MAX_SPARE_BUFFERS = 8;

/** Calls `release` when it does not need `bytes` any more, if ever. */
export type SendPiece = (bytes: Uint8Array, release: () => void) => void;

export class PieceSender {
  readonly #disk: NodeDisk;
  readonly #logger: Logger;
  readonly #failed: (error: unknown) => void;
  /** The first is being read: one at a time leaves the other threads to clients. */
  readonly #queue: { readonly range: FileRange; readonly send: SendPiece }[] = [];
  readonly #spares: Uint8Array[] = [];
  #isClosed = false;

  constructor(disk: NodeDisk, logger: Logger, failed: (error: unknown) => void) {
    this.#disk = disk;
    this.#logger = logger;
    this.#failed = failed;
  }

  /** False if the piece is dropped. */
  add(range: FileRange, send: SendPiece): boolean {
    if (this.#queue.length >= MAX_QUEUED) return false;
    if (this.#queue.push({ range, send }) === 1) this.#read();
    return true;
  }

  close(): void {
    this.#isClosed = true;
  }

  #read(): void {
    const next = this.#queue[0];
    if (next === undefined || this.#isClosed) return;
    const { range, send } = next;
    const into = this.#bufferFor(range.length);
    const release = (): void => {
      if (this.#spares.length < MAX_SPARE_BUFFERS) this.#spares.push(into);
    };
    const effect = { type: "read", ticket: 0 as Ticket, ...range, into } as const;
    this.#disk.performRead(
      effect,
      ({ result }) => {
        // The tables of a transfer that has ended may be gone.
        if (!result.ok && result.reason !== "missing")
          this.#logger.log("warn", "a table cannot be read for its transfer", { file: range.file });
        const isWhole = result.ok && result.bytes.length === range.length;
        send(isWhole ? result.bytes : into.subarray(0, 0), release);
        this.#queue.shift();
        this.#read();
      },
      this.#failed,
    );
  }

  #bufferFor(length: number): Uint8Array {
    const spare = this.#spares.pop();
    return spare !== undefined && spare.length >= length ? spare : Buffer.allocUnsafeSlow(length);
  }
}
