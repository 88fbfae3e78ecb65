/**
 * One gRPC call as its handler sees it, over one HTTP/2 stream. A call ends exactly once, and the
 * small messages of one turn of the event loop are sent in one DATA frame.
 */
import type { Hold } from "../../engine/service/ports.ts";
import * as rpc from "../../engine/service/rpc.ts";
import type { Headers } from "../http2/hpack.ts";
import { encodeHeaders } from "../http2/hpack.ts";
import type { Connection, ServerStream, StreamListener } from "../http2/stream.ts";
import { inMicrotask } from "../microtask.ts";
import { decompress, ENCODINGS } from "./compression.ts";
import { MessageReader } from "./frame.ts";
import { type FrameWriter, isLargeMessage, largeFrame } from "./frame-writer.ts";
import type { Method } from "./method.ts";
import {
  BASE_WINDOW_BYTES,
  type RequestMemory,
  type Sender,
  WIDE_WINDOW_BYTES,
} from "./request-memory.ts";
import * as status from "./status.ts";
import type { Traits } from "../../engine/protocol/clients.ts";
import { traitsOf } from "./client-traits.ts";

export type Handler = rpc.Handler<ServerCall>;

export const choosing: (handlerOf: (call: ServerCall) => Handler) => Handler = rpc.choosing;

/** A method with all that its calls have in common. */
export interface Route {
  readonly method: Method;
  readonly handler: Handler;
  readonly maxMessageBytes: number;
  readonly maxMessageFields: number;
  /** Shared by all calls of the server. */
  readonly frames: FrameWriter;
  readonly memory: RequestMemory;
  /** The reply to a unary call that has found no memory. Without one it gets a status. */
  readonly busyReply: ((call: ServerCall) => unknown) | undefined;
  /** Called once for each call, when it has ended. */
  readonly ended: (call: ServerCall, code: number) => void;
}

const RESPONSE_HEADERS = {
  ":status": "200",
  "content-type": "application/grpc",
  "grpc-accept-encoding": ENCODINGS.join(","),
};
const RESPONSE_BLOCK = encodeHeaders(RESPONSE_HEADERS);
const OK_TRAILERS = encodeHeaders({ "grpc-status": "0" });
const COALESCED_BYTES = 16 << 10;
/** A smaller message is not worth counting beside the objects that its requests take anyway. */
const HELD_BYTES = 2 << 10;
const REFUSALS = {
  busy: "the server has no memory for the request now: repeat it",
  stalled: "the request arrives too slowly, and other requests need its memory",
};

export class ServerCall implements StreamListener, Sender, rpc.RpcCall {
  readonly method: Method;
  /** The request's headers; metadata is among them. */
  readonly headers: Headers;
  readonly traits: Traits | undefined;
  /** Milliseconds of `performance.now()` when the call arrived. */
  readonly startedAt: number;
  /** The call's `grpc-timeout`, or `Infinity` if it has none. */
  readonly timeoutMs: number;
  /** The handler's own state for this call. */
  context: unknown = undefined;
  /** The encoded size of the latest request message. */
  lastMessageBytes = 0;
  hold: Hold | undefined = undefined;
  readonly #route: Route;
  readonly #stream: ServerStream;
  #reader: MessageReader;
  #outgoing: Buffer[] = [];
  #flushing = false;
  #messages = 0;
  /** Whether the budget knows of an incomplete message, and whether it counts the wide window. */
  #isArriving = false;
  #isWide = false;
  #headersSent = false;
  #ended = false;
  #deadline: NodeJS.Timeout | undefined;

  constructor(route: Route, stream: ServerStream, timeoutMs: number) {
    this.method = route.method;
    this.headers = stream.headers;
    this.traits = traitsOf(stream.headers);
    this.startedAt = performance.now();
    this.timeoutMs = timeoutMs;
    this.#route = route;
    this.#stream = stream;
    this.#reader = new MessageReader(route.maxMessageBytes, true);
  }

  get agent(): string | undefined {
    return this.headers["user-agent"];
  }

  get ended(): boolean {
    return this.#ended;
  }

  get connection(): Connection {
    return this.#stream.connection;
  }

  /** @internal Aborts the call after `ms`, unless it has ended by then. */
  expireIn(ms: number): void {
    if (!this.#ended) this.#deadline = setTimeout(expire, ms, this);
  }

  /** Answers a unary call, or the one answer of a client's stream, with `message`. */
  reply(message: unknown, bytes = 0): void {
    if (this.#ended) return;
    if (isLargeMessage(bytes)) {
      this.sendNow(message, bytes);
      return this.end();
    }
    this.#flush();
    const { frames, method } = this.#route;
    this.#finish(status.OK);
    // The tables pair each method with its codec; here the types are erased.
    if (!this.#headersSent) {
      const view = frames.view(method.response, message);
      return this.#stream.answer(RESPONSE_BLOCK, view, OK_TRAILERS);
    }
    this.#stream.write(frames.frame(method.response, message));
    return this.#stream.end(OK_TRAILERS);
  }

  /** One message of a server's stream. It is sent at the end of the current turn. */
  send(message: unknown): void {
    if (this.#ended) return;
    const { frames, method } = this.#route;
    const bytes = frames.frame(method.response, message);
    this.#outgoing.push(bytes);
    // A large message gains nothing by waiting, and must count as unsent at once.
    if (bytes.length > COALESCED_BYTES) this.#flush();
    else if (!this.#flushing) {
      this.#flushing = true;
      inMicrotask(() => this.#flush());
    }
  }

  /** As `send`, for a handler that gathers a turn's answers itself. Saves a buffer and a copy. */
  sendNow(message: unknown, bytes = 0): void {
    if (this.#ended) return;
    this.#flush();
    this.#respond();
    const { frames, method } = this.#route;
    const framed = isLargeMessage(bytes)
      ? [largeFrame(method.response, message, bytes)]
      : frames.viewOrBuffers(method.response, message);
    if (Array.isArray(framed)) for (const buffer of framed) this.#stream.write(buffer);
    else this.#stream.writeCopy(framed);
  }

  /** Calls back once, when flow control has admitted all that was sent. */
  whenFlushed(callback: () => void): void {
    this.#flush();
    this.#stream.whenFlushed(callback);
  }

  /** While paused, the client can send only what its window still allows. */
  setPaused(paused: boolean): void {
    if (this.#stream.paused === paused) return;
    this.#stream.paused = paused;
    if (!paused) this.connection.resume();
  }

  /** Ends the call with a status. Earlier messages are delivered first. */
  end(code: number = status.OK, message = ""): void {
    if (this.#ended) return;
    this.#flush();
    this.#finish(code);
    this.#stream.end(endOf(code, message, this.#headersSent));
  }

  /** Ends the call with an error, and tells the handler to drop its work. */
  abort(code: number, message: string): void {
    if (this.#ended) return;
    this.end(code, message);
    this.#route.handler.cancelled?.(this);
  }

  /** @internal The server is about to close. */
  drain(): void {
    if (!this.#ended) this.#route.handler.draining?.(this);
  }

  /** @internal Bytes arrived. */
  receive(chunk: Uint8Array): void {
    if (this.#ended) return;
    this.#reader.push(chunk);
    for (;;) {
      this.#reader.allowedBytes = this.#reader.size + chunk.length + this.#stream.credit;
      const next = this.#reader.next();
      switch (next.type) {
        case "empty":
          return;
        case "partial":
          return this.#beginArrival();
        case "compressed":
          this.#deliverCompressed(next.bytes);
          if (this.#ended) return;
          break;
        case "too_large":
          this.abort(
            status.RESOURCE_EXHAUSTED,
            `the message has ${next.size} bytes, the limit is ${this.#route.maxMessageBytes}`,
          );
          return;
        case "message":
          this.#deliver(next.bytes);
          if (this.#ended) return;
      }
    }
  }

  /** @internal The client's half of the stream has ended. */
  receiveEnd(): void {
    if (this.#ended) return;
    if (this.#reader.next().type === "partial") {
      this.abort(status.INTERNAL, "the stream ended within a message");
    } else if (this.method.clientStreaming) {
      this.#route.handler.halfClosed?.(this);
    } else if (this.#messages === 0) {
      this.abort(status.INTERNAL, "the call has no request message");
    }
  }

  /** @internal The stream is gone, whatever the reason. */
  receiveClose(): void {
    if (this.#ended) return;
    this.#finish(status.CANCELLED);
    this.#route.handler.cancelled?.(this);
  }

  /** @internal */
  renewing(): number {
    if (this.isStream && !this.#ended) this.#isWide ||= this.#route.memory.widen();
    return this.#isWide ? WIDE_WINDOW_BYTES : BASE_WINDOW_BYTES;
  }

  /** @internal */
  get isStream(): boolean {
    return this.method.clientStreaming;
  }

  /** @internal */
  get receivedBytes(): number {
    return this.#reader.size;
  }

  /** @internal A client that does not read its replies has only itself to blame. */
  get isHeldBack(): boolean {
    const { backlog, outbox } = this.connection;
    return backlog?.isFull === true && outbox.room > 0;
  }

  /** @internal */
  granted(): void {
    this.#stream.isWaiting = false;
    this.#stream.allow(this.#reader.wholeSize - this.#reader.size);
  }

  /** @internal */
  refused(cause: "busy" | "stalled"): void {
    const reply = this.isStream ? undefined : this.#route.busyReply?.(this);
    if (reply === undefined) this.abort(status.UNAVAILABLE, REFUSALS[cause]);
    else this.reply(reply);
  }

  #beginArrival(): void {
    const { wholeSize, size } = this.#reader;
    if (this.#isArriving || wholeSize === 0) return;
    const allowedBytes = size + this.#stream.credit;
    this.#isArriving = true;
    this.#stream.isWaiting = wholeSize > allowedBytes;
    this.#route.memory.begin(this, wholeSize, allowedBytes, this.#isWide);
  }

  #endArrival(): void {
    if (!this.#isArriving) return;
    this.#isArriving = false;
    this.#route.memory.end(this);
  }

  #deliverCompressed(bytes: Uint8Array): void {
    const result = decompress(bytes, this.headers["grpc-encoding"], this.#route.maxMessageBytes);
    if (result instanceof Uint8Array) this.#deliver(result);
    else this.abort(result.code, result.message);
  }

  #deliver(bytes: Uint8Array): void {
    this.#endArrival();
    this.#messages += 1;
    this.lastMessageBytes = bytes.length;
    if (this.#messages > 1 && !this.method.clientStreaming) {
      this.abort(status.INTERNAL, "the call has more than one request message");
      return;
    }
    const decoded = this.method.request.decode(bytes, this.#route.maxMessageFields);
    if (decoded.ok) this.#handle(decoded.value);
    else if (decoded.hasTooManyFields === true)
      this.abort(status.RESOURCE_EXHAUSTED, `the request is too large: ${decoded.reason}`);
    else this.abort(status.INTERNAL, `the request is malformed: ${decoded.reason}`);
  }

  /** A unary call keeps its message until it ends. The requests of a stream keep theirs. */
  #handle(message: unknown): void {
    const { memory, handler } = this.#route;
    const bytes = this.lastMessageBytes;
    this.hold = bytes < HELD_BYTES ? undefined : memory.holdOf(bytes);
    this.hold?.keep();
    handler.message(this, message);
    if (this.isStream) this.hold?.release();
  }

  #respond(): void {
    if (this.#headersSent) return;
    this.#headersSent = true;
    this.#stream.respond(RESPONSE_BLOCK);
  }

  #flush(): void {
    this.#flushing = false;
    if (this.#outgoing.length === 0 || this.#ended) return;
    const outgoing = this.#outgoing;
    this.#outgoing = [];
    this.#respond();
    this.#stream.write(outgoing.length === 1 ? outgoing[0]! : Buffer.concat(outgoing));
  }

  #finish(code: number): void {
    this.#ended = true;
    if (this.#isArriving) this.#reader = new MessageReader(0);
    this.#endArrival();
    if (this.#isWide) this.#route.memory.narrow();
    if (!this.isStream) this.hold?.release();
    if (this.#deadline !== undefined) clearTimeout(this.#deadline);
    this.#route.ended(this, code);
  }
}

function expire(call: ServerCall): void {
  call.abort(status.DEADLINE_EXCEEDED, "deadline exceeded");
}

/** The block that ends a call: trailers, or all headers where none were sent before. */
export function endOf(code: number, message: string, headersSent: boolean): Buffer {
  if (headersSent && code === status.OK && message === "") return OK_TRAILERS;
  return encodeHeaders({
    ...(headersSent ? {} : RESPONSE_HEADERS),
    "grpc-status": String(code),
    ...(message === "" ? {} : { "grpc-message": status.encodeStatusMessage(message) }),
  });
}
