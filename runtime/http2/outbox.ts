/**
 * The bytes that one connection has yet to send, counted against its own limit and the server's.
 * All frames of one turn of the event loop leave in one write.
 */
import type { Socket } from "node:net";

/** Shared by the connections of a server. */
export interface SendBudget {
  /** Above this each connection gets one reply at a time; above twice this, none. */
  readonly limitBytes: number;
  usedBytes: number;
}

export const CONNECTION_UNSENT_BYTES: number = 8 << 20;
/** Further data waits in its stream, where a reset frees it and control frames overtake it. */
const SOCKET_BYTES = 1 << 20;

export class Outbox {
  /** Frames that the kernel has not taken yet. */
  framedBytes = 0;
  /** Those, and the data that waits in streams. */
  unsentBytes = 0;
  readonly #socket: Socket;
  readonly #budget: SendBudget;
  readonly #written: () => void;
  #frames: Buffer[] = [];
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

  /** Keeps `frame`. */
  push(frame: Buffer): void {
    this.framedBytes += frame.length;
    this.count(frame.length);
    if (this.#frames.push(frame) === 1) queueMicrotask(() => this.flush());
  }

  flush(): void {
    const frames = this.#frames;
    if (frames.length === 0) return;
    this.#frames = [];
    if (!this.#socket.writable) return;
    const bytes = frames.length === 1 ? frames[0]! : Buffer.concat(frames);
    this.#socket.write(bytes, () => {
      this.framedBytes -= bytes.length;
      this.count(-bytes.length);
      if (!this.#closed) this.#written();
    });
  }

  /** Returns the connection's share of the budget. */
  close(): void {
    this.count(-this.unsentBytes);
    this.#closed = true;
  }
}
