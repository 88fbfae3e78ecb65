/**
 * The socket between `async-reader.ts` and its child process. Both directions carry frames as the
 * peer transport does, and numbers are big-endian:
 *
 *     read                            result
 *     offset  size  field             offset  size  field
 *     0       4     id                0       4     id
 *     4       6     offset            4       4     microseconds waited
 *     10      4     length            8       1     1 if it failed
 *     14      n     file name         9       n     the bytes, or the error's code
 */
import type { Socket } from "node:net";
import { ByteQueue } from "../byte-queue.ts";
import { FrameSplitter } from "../network/frame.ts";
import type { ReadRange } from "./pooled-read.ts";

/** The bytes, or the code of an error. */
export type ReadOutcome = Uint8Array | string;

/** The child's descriptor of the socket. */
export const CHANNEL_FD = 3;
/** The child sends a result with this id when it has started. */
export const READY_ID = 0;
export const MAX_ID = 0xffff_ffff;

const LENGTH_BYTES = 4;
const READ_BYTES = 14;
const RESULT_BYTES = 9;
const SLAB_BYTES = 256 << 10;

export class ReaderChannel {
  readonly #socket: Socket;
  readonly #schedule: (flush: () => void) => void;
  readonly #queue: ByteQueue = new ByteQueue(SLAB_BYTES);
  #isFlushing = false;

  /** What is sent until `schedule` calls back leaves in one write. */
  constructor(socket: Socket, schedule: (flush: () => void) => void) {
    this.#socket = socket;
    this.#schedule = schedule;
  }

  sendRead(id: number, { file, offset, length }: ReadRange): void {
    const at = this.#begin(id, READ_BYTES + file.length);
    const { slab } = this.#queue;
    slab.writeUIntBE(offset, at + 4, 6);
    slab.writeUInt32BE(length, at + 10);
    slab.write(file, at + READ_BYTES, "latin1");
  }

  sendResult(id: number, outcome: ReadOutcome, waitedUs: number): void {
    const bytes = typeof outcome === "string" ? Buffer.from(outcome) : outcome;
    const at = this.#begin(id, RESULT_BYTES + bytes.length);
    const { slab } = this.#queue;
    slab.writeUInt32BE(Math.min(Math.round(waitedUs), 0xffff_ffff), at + 4);
    slab[at + 8] = Number(bytes !== outcome);
    slab.set(bytes, at + RESULT_BYTES);
  }

  onRead(take: (id: number, range: ReadRange) => void): void {
    this.#onFrame((frame) =>
      take(frame.readUInt32BE(0), {
        file: frame.toString("latin1", READ_BYTES),
        offset: frame.readUIntBE(4, 6),
        length: frame.readUInt32BE(10),
      }),
    );
  }

  /** The bytes are a view of what the socket has delivered. */
  onResult(take: (id: number, outcome: ReadOutcome, waitedUs: number) => void): void {
    this.#onFrame((frame) => {
      const { buffer, byteOffset, length } = frame;
      const outcome =
        frame[8] === 1
          ? frame.toString("utf8", RESULT_BYTES)
          : new Uint8Array(buffer, byteOffset + RESULT_BYTES, length - RESULT_BYTES);
      take(frame.readUInt32BE(0), outcome, frame.readUInt32BE(4));
    });
  }

  #onFrame(take: (frame: Buffer) => void): void {
    const splitter = new FrameSplitter(Infinity);
    const each = (frame: Uint8Array): boolean => {
      take(frame as Buffer);
      return !this.#socket.destroyed;
    };
    this.#socket.on("data", (chunk: Buffer) => splitter.push(chunk, each));
  }

  /** Appends a frame of `size` bytes that starts with `id`. Returns its offset in the slab. */
  #begin(id: number, size: number): number {
    const start = this.#queue.reserve(LENGTH_BYTES + size);
    const at = this.#queue.slab.writeUInt32BE(size, start);
    this.#queue.slab.writeUInt32BE(id, at);
    if (!this.#isFlushing) this.#schedule(this.#flush);
    this.#isFlushing = true;
    return at;
  }

  readonly #flush = (): void => {
    this.#isFlushing = false;
    if (!this.#socket.destroyed) this.#queue.writeTo(this.#socket);
  };
}
