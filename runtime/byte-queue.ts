/**
 * Bytes to send, back to back in slabs, so that a small message needs no buffer of its own. Nothing
 * in a slab is ever overwritten, so a socket may keep what it is given.
 */
import type { Socket } from "node:net";

const EMPTY = Buffer.alloc(0);

export class ByteQueue {
  /** The buffer that holds the latest reservation. */
  slab: Buffer = EMPTY;
  readonly #slabBytes: number;
  /** The chunks before the current one, which spans `#start` to `#end` of the slab. */
  #chunks: Buffer[] = [];
  #start = 0;
  #end = 0;

  constructor(slabBytes: number) {
    this.#slabBytes = slabBytes;
  }

  /** Appends `size` bytes, which the caller fills at once. Returns their offset in `slab`. */
  reserve(size: number): number {
    if (this.#end + size > this.slab.length)
      this.#replaceSlab(Buffer.allocUnsafeSlow(Math.max(size, this.#slabBytes)));
    this.#end += size;
    return this.#end - size;
  }

  /** Appends `bytes` without a copy. They must not change any more. */
  keep(bytes: Uint8Array): void {
    this.#endChunk();
    this.#chunks.push(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
  }

  /** Empties the queue. */
  take(): readonly Buffer[] {
    if (this.slab.length > this.#slabBytes) this.#replaceSlab(EMPTY);
    else this.#endChunk();
    const chunks = this.#chunks;
    this.#chunks = [];
    return chunks;
  }

  /** Empties the queue with one system call. `written` is not called if it was empty. */
  writeTo(socket: Socket, written?: () => void): void {
    const chunks = this.take();
    if (chunks.length === 1) return void socket.write(chunks[0]!, written);
    socket.cork();
    for (let i = 0; i < chunks.length; i++)
      socket.write(chunks[i]!, i === chunks.length - 1 ? written : undefined);
    socket.uncork();
  }

  #replaceSlab(slab: Buffer): void {
    this.#endChunk();
    this.slab = slab;
    this.#start = this.#end = 0;
  }

  #endChunk(): void {
    if (this.#end > this.#start) this.#chunks.push(this.slab.subarray(this.#start, this.#end));
    this.#start = this.#end;
  }
}
