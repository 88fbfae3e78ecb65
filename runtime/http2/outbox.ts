/**
 * The bytes that one connection has yet to send, counted against its own limit and the server's.
 * All frames of one turn of the event loop are sent in one write.
 */
import type { Socket } from "node:net";
import { ByteQueue } from "../byte-queue.ts";
import { inMicrotask } from "../microtask.ts";
import { DATA, FRAME_HEADER_BYTES, writeFrameHeader } from "./frames.ts";
import { returnSendBuffer } from "./send-buffers.ts";

/** Shared by the connections of a server. */
export interface SendBudget {
  /** Above this each connection gets one large reply at a time; above twice this, none. */
  readonly limitBytes: number;
  usedBytes: number;
}

export const CONNECTION_UNSENT_BYTES: number = 8 << 20;
/** Further data waits in its stream, where a reset frees it and control frames overtake it. */
const SOCKET_BYTES = 1 << 20;
const SLAB_BYTES = 16 << 10;
/** A payload of this size is not copied. */
export const KEPT_PAYLOAD_BYTES: number = SLAB_BYTES;

export class Outbox {
  /** Frames that the kernel has not taken yet. */
  framedBytes = 0;
  /** `framedBytes` plus the data that still waits in streams. */
  unsentBytes = 0;
  readonly #socket: Socket;
  readonly #budget: SendBudget;
  readonly #written: () => void;
  readonly #frames = new ByteQueue(SLAB_BYTES);
  #queuedBytes = 0;
  /** The send buffers whose last bytes are among the queued frames. */
  #spent: Buffer[] | undefined;
  #closed = false;

  constructor(socket: Socket, budget: SendBudget, written: () => void) {
    this.#socket = socket;
    this.#budget = budget;
    this.#written = written;
  }

  get isSocketFull(): boolean {
    return this.framedBytes >= SOCKET_BYTES;
  }

  /** Bytes of replies that may be added. While it is positive, one reply may exceed it. */
  get room(): number {
    const { usedBytes, limitBytes } = this.#budget;
    if (usedBytes < limitBytes) return CONNECTION_UNSENT_BYTES - this.unsentBytes;
    return this.unsentBytes === 0 && usedBytes < 2 * limitBytes ? 1 : 0;
  }

  /** Adds to the unsent bytes, or subtracts. */
  count(bytes: number): void {
    if (this.#closed) return;
    this.unsentBytes += bytes;
    this.#budget.usedBytes += bytes;
  }

  /** The buffer that holds the latest reservation. */
  get slab(): Buffer {
    return this.#frames.slab;
  }

  /** Appends `size` bytes of frames, which the caller fills at once. Returns their offset. */
  reserve(size: number): number {
    this.#queue(size);
    return this.#frames.reserve(size);
  }

  #queue(size: number): void {
    if (this.#queuedBytes === 0) inMicrotask(() => this.flush());
    this.#queuedBytes += size;
    this.framedBytes += size;
    this.count(size);
  }

  /** A DATA frame. Keeps a payload from `KEPT_PAYLOAD_BYTES` on, and copies a smaller one. */
  data(stream: number, payload: Uint8Array): void {
    if (payload.length < KEPT_PAYLOAD_BYTES) return this.frame(DATA, 0, stream, payload);
    const at = this.reserve(FRAME_HEADER_BYTES);
    writeFrameHeader(this.slab, at, payload.length, DATA, 0, stream);
    this.#queue(payload.length);
    this.#frames.keep(payload);
  }

  /** Returns a send buffer once the frames that were queued in this turn have been written. */
  returnWhenWritten(buffer: Buffer): void {
    (this.#spent ??= []).push(buffer);
  }

  /** Copies `payload`. */
  frame(type: number, flags: number, stream: number, payload: Uint8Array): void {
    const at = this.reserve(FRAME_HEADER_BYTES + payload.length);
    const { slab } = this;
    slab.set(payload, writeFrameHeader(slab, at, payload.length, type, flags, stream));
  }

  flush(): void {
    const bytes = this.#queuedBytes;
    if (bytes === 0) return;
    this.#queuedBytes = 0;
    const spent = this.#spent;
    this.#spent = undefined;
    if (!this.#socket.writable) return void this.#frames.take();
    this.#frames.writeTo(this.#socket, () => {
      if (!this.#socket.destroyed) spent?.forEach(returnSendBuffer);
      this.framedBytes -= bytes;
      this.count(-bytes);
      if (!this.#closed) this.#written();
    });
  }

  /** Returns the connection's share of the budget. */
  close(): void {
    this.count(-this.unsentBytes);
    this.#closed = true;
  }
}
