/**
 * One stream of a server connection, with its flow control. Headers wait only for earlier frames of
 * the stream; data waits for the windows of the stream and the connection.
 */
import type { Headers } from "./hpack.ts";
import * as frames from "./frames.ts";
import { KEPT_PAYLOAD_BYTES, type Outbox } from "./outbox.ts";
import { SEND_BUFFER_BYTES, takeSendBuffer } from "./send-buffers.ts";
import type { Client } from "../network/tls.ts";

/** Receives the client's events on a stream. */
export interface StreamListener {
  /** Borrows `chunk`. */
  receive(chunk: Buffer): void;
  /** The client sends no more. */
  receiveEnd(): void;
  /** The stream is gone before both sides had ended it. */
  receiveClose(): void;
  /**
   * The stream's window is about to be renewed. Returns the size that it should have from now on.
   */
  renewing?(): number;
}

/** Requests that were received and have not started. */
export interface Backlog {
  /** Whether the client should get no more window. */
  readonly isFull: boolean;
  resume(): void;
}

/** What a stream and its handler need of their connection. */
export interface Connection {
  /** Undefined without TLS. */
  readonly client: Client | undefined;
  readonly remoteHost: string | undefined;
  readonly isOpen: boolean;
  readonly outbox: Outbox;
  /** While it is not empty, the client gets no more window. */
  backlog: Backlog | undefined;
  /** The largest DATA payload that may be sent now. */
  readonly sendable: number;
  /** Takes `bytes` off the connection's window. */
  sent(bytes: number): void;
  /** `block` as the connection's next header block: it may need a table size update in front. */
  headerBlock(block: Buffer): Buffer;
  sendReset(stream: number, code: number): void;
  /** Continues whatever waits for room. */
  resume(): void;
  /** The stream waits for the connection's window or for the socket. */
  blocked(stream: ServerStream): void;
  /** Both sides have ended it, or it was reset: it is forgotten. */
  closed(stream: ServerStream): void;
}

/** Trailers that are queued after data. */
interface Tail {
  readonly block: Buffer;
}

export class ServerStream {
  readonly id: number;
  readonly headers: Headers;
  listener: StreamListener | undefined;
  /** Bytes of data that the client takes on this stream. May be negative (RFC 9113, 6.9.2). */
  window: number;
  /**
   * The bytes of data that the client may still send, and the number to which a renewal raises it.
   */
  credit: number;
  fullCredit: number;
  /** While set, a message waits for memory, and the client gets no more window on this stream. */
  isWaiting = false;
  /** While set, the client gets no more window on this stream. */
  paused = false;
  remoteEnded = false;
  localEnded = false;
  readonly connection: Connection;
  /** What is left of the request's content-length, if it has one. */
  #expectedBytes: number | undefined;
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  /** The send buffers of `#waiting`, in its order. Each holds one of its entries. */
  #sendBuffers: Buffer[] | undefined;
  #tail: Tail | undefined;
  #flushed: (() => void) | undefined;

  constructor(
    connection: Connection,
    id: number,
    headers: Headers,
    window: number,
    credit: number,
  ) {
    this.credit = this.fullCredit = credit;
    this.connection = connection;
    this.id = id;
    this.headers = headers;
    const length = headers["content-length"];
    this.#expectedBytes = length === undefined ? undefined : Number(length);
    this.window = window;
  }

  /** Lets the client send at least so many more bytes. */
  allow(bytes: number): void {
    if (bytes <= this.credit || this.remoteEnded) return;
    const update = frames.words(bytes - this.credit);
    this.connection.outbox.frame(frames.WINDOW_UPDATE, 0, this.id, update);
    this.credit = bytes;
  }

  /** The answer's headers, as an encoded block. */
  respond(block: Buffer): void {
    if (this.localEnded) return;
    this.#sendHeaders(frames.END_HEADERS, block);
  }

  /** Keeps `bytes`. */
  write(bytes: Uint8Array): void {
    if (this.localEnded || this.#tail !== undefined) return;
    this.#queue(bytes);
    this.flush();
  }

  /** Borrows `bytes`. */
  writeCopy(bytes: Uint8Array): void {
    if (this.localEnded || this.#tail !== undefined) return;
    let rest = bytes;
    // A send buffer is at least half full, so that the limits on unsent bytes also bound memory.
    while (2 * rest.length >= SEND_BUFFER_BYTES) {
      const buffer = takeSendBuffer();
      const part = rest.subarray(0, SEND_BUFFER_BYTES);
      buffer.set(part);
      (this.#sendBuffers ??= []).push(buffer);
      this.#queue(buffer.subarray(0, part.length));
      rest = rest.subarray(part.length);
    }
    if (rest.length === 0) return this.flush();
    if (rest.length >= KEPT_PAYLOAD_BYTES) return this.write(Buffer.from(rest));
    this.write(rest);
    const unsent = this.#waiting.pop();
    if (unsent !== undefined) this.#waiting.push(Buffer.from(unsent));
  }

  /** Ends the stream with trailers behind all data; or with headers alone, if none were sent. */
  end(block: Buffer): void {
    if (this.localEnded || this.#tail !== undefined) return;
    this.#tail = { block };
    this.flush();
  }

  /**
   * Headers, data and trailers at once: the whole answer of a unary call, in one buffer. Copies
   * `body`.
   */
  answer(headers: Buffer, body: Uint8Array, trailers: Buffer): void {
    if (this.localEnded) return;
    const fits = Math.min(this.window, this.connection.sendable);
    if (this.#waitingBytes > 0 || body.length > fits) {
      this.respond(headers);
      this.writeCopy(body);
      this.end(trailers);
      return;
    }
    this.window -= body.length;
    this.connection.sent(body.length);
    const head = this.connection.headerBlock(headers);
    const size = 3 * frames.FRAME_HEADER_BYTES + head.length + body.length + trailers.length;
    const { outbox } = this.connection;
    let at = outbox.reserve(size);
    const bytes = outbox.slab;
    const { id } = this;
    at = frames.writeFrameHeader(bytes, at, head.length, frames.HEADERS, frames.END_HEADERS, id);
    bytes.set(head, at);
    at = frames.writeFrameHeader(bytes, at + head.length, body.length, frames.DATA, 0, id);
    bytes.set(body, at);
    const last = frames.END_HEADERS | frames.END_STREAM;
    at = frames.writeFrameHeader(
      bytes,
      at + body.length,
      trailers.length,
      frames.HEADERS,
      last,
      id,
    );
    bytes.set(trailers, at);
    this.#finish();
  }

  /** Calls back once, when the client's windows have admitted all data written so far. */
  whenFlushed(callback: () => void): void {
    if (this.#waitingBytes === 0) callback();
    else this.#flushed = callback;
  }

  /** Ends the stream at once, with an error code. */
  reset(code: number): void {
    this.connection.sendReset(this.id, code);
    this.abort();
    this.connection.closed(this);
  }

  /** Sends what waits, as far as the windows allow. */
  flush(): void {
    while (this.#waitingBytes > 0) {
      const room = Math.min(this.window, this.connection.sendable);
      if (room <= 0) {
        if (this.window > 0) this.connection.blocked(this);
        return;
      }
      const piece = this.#take(room);
      this.window -= piece.length;
      this.connection.sent(piece.length);
      this.connection.outbox.data(this.id, piece);
    }
    const flushed = this.#flushed;
    this.#flushed = undefined;
    flushed?.();
    const tail = this.#tail;
    if (tail === undefined || this.localEnded) return;
    this.#sendHeaders(frames.END_HEADERS | frames.END_STREAM, tail.block);
    this.#finish();
  }

  /** The connection is gone, or the client has reset the stream. */
  abort(): void {
    this.localEnded = true;
    this.remoteEnded = true;
    this.#forget();
    this.listener?.receiveClose();
  }

  /** Data from the client, the end of its request, or both. */
  receive(data: Buffer | undefined, last: boolean): void {
    if (this.#expectedBytes !== undefined) {
      const left = (this.#expectedBytes -= data?.length ?? 0);
      if (last ? left !== 0 : left < 0) return this.reset(frames.PROTOCOL_ERROR);
    }
    // Set first: a reply to this data must see that the request is complete.
    this.remoteEnded = last;
    if (last && this.localEnded) this.connection.closed(this);
    if (data !== undefined && data.length > 0) this.listener?.receive(data);
    if (last) this.listener?.receiveEnd();
  }

  #sendHeaders(flags: number, block: Buffer): void {
    const payload = this.connection.headerBlock(block);
    this.connection.outbox.frame(frames.HEADERS, flags, this.id, payload);
  }

  #queue(bytes: Uint8Array): void {
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    this.connection.outbox.count(bytes.length);
  }

  /** Takes at most `room` bytes from the head of the queue. */
  #take(room: number): Uint8Array {
    const first = this.#waiting[0]!;
    const piece = first.length <= room ? first : first.subarray(0, room);
    if (piece.length < first.length) this.#waiting[0] = first.subarray(room);
    else {
      this.#waiting.shift();
      if (this.#sendBuffers?.length && this.#sendBuffers[0]!.buffer === first.buffer)
        this.connection.outbox.returnWhenWritten(this.#sendBuffers.shift()!);
    }
    this.#waitingBytes -= piece.length;
    this.connection.outbox.count(-piece.length);
    return piece;
  }

  #finish(): void {
    this.localEnded = true;
    if (this.remoteEnded) return this.connection.closed(this);
    // A client that is still sending gets RST_STREAM (RFC 9113, section 8.1), unless the end of its
    // request has already arrived.
    queueMicrotask(() => {
      if (!this.remoteEnded) this.reset(frames.NO_ERROR);
    });
  }

  #forget(): void {
    this.connection.outbox.count(-this.#waitingBytes);
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#sendBuffers = undefined;
    this.#tail = undefined;
  }
}
