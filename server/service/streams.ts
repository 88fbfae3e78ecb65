/**
 * Connects gRPC streams to a machine (`engine/protocol/stream.ts`). While the machine does not
 * read, the client gets no more HTTP/2 window. While the client does not read, the machine may not
 * send.
 */
import { assert, unreachable } from "../../engine/base/assert.ts";
import { nextTicket, Ticket } from "../../engine/base/ids.ts";
import type { StreamEffect, StreamInput } from "../../engine/protocol/stream.ts";
import type { Handler, ServerCall } from "../../runtime/grpc/server-call.ts";
import * as status from "../../runtime/grpc/status.ts";
import { STOPPING } from "../../engine/service/rpc.ts";
import { methodName } from "./handler.ts";

const MAX_STREAMS = 4096;
/** Requests of all streams that the machine has not read. */
const MAX_UNREAD_BYTES = 256 << 20;
const MESSAGE_OVERHEAD_BYTES = 256;

/** What is needed of a call. One within the process has no HTTP/2 stream. */
export type StreamCall = Pick<
  ServerCall,
  "method" | "context" | "lastMessageBytes" | "send" | "whenFlushed" | "setPaused" | "end" | "abort"
>;

interface Stream<Call> {
  readonly ticket: Ticket;
  readonly call: StreamCall;
  readonly unread: { readonly input: StreamInput<Call>; readonly bytes: number }[];
  reading: boolean;
  writable: boolean;
}

export class Streams<Call> implements Handler {
  readonly #push: (input: StreamInput<Call>) => void;
  readonly #nameOf: (path: string) => string;
  readonly #open = new Map<Ticket, Stream<Call>>();
  #last = Ticket(0);
  #unreadBytes = 0;

  constructor(
    push: (input: StreamInput<Call>) => void,
    nameOf: (path: string) => string = methodName,
  ) {
    this.#push = push;
    this.#nameOf = nameOf;
  }

  perform(effect: StreamEffect<{ readonly response: unknown }>): void {
    const stream = this.#open.get(effect.ticket);
    if (stream === undefined) return;
    switch (effect.action) {
      case "read":
        stream.reading = true;
        return this.#deliver(stream);
      case "send":
        assert(stream.writable, "a machine sends only on a writable stream");
        stream.writable = false;
        stream.call.send(effect.reply.response);
        return stream.call.whenFlushed(() => {
          stream.writable = true;
          this.#push({ type: "stream", ticket: stream.ticket, event: "writable" });
        });
      case "end":
        this.#forget(stream);
        return stream.call.end(effect.code, effect.message);
      default:
        return unreachable(effect);
    }
  }

  message(call: StreamCall, request: unknown): void {
    // The service tables pair each method with its request.
    const typed = { method: this.#nameOf(call.method.path), request } as Call;
    const stream = this.#streamOf(call);
    if (stream !== undefined) {
      const { ticket } = stream;
      const bytes = call.lastMessageBytes + MESSAGE_OVERHEAD_BYTES;
      return this.#enqueue(
        stream,
        { type: "stream", ticket, event: "message", call: typed },
        bytes,
      );
    }
    if (this.#open.size >= MAX_STREAMS) {
      return call.end(status.RESOURCE_EXHAUSTED, `the limit of ${MAX_STREAMS} streams is reached`);
    }
    const ticket = (this.#last = nextTicket(this.#last));
    call.context = ticket;
    this.#open.set(ticket, { ticket, call, unread: [], reading: false, writable: true });
    this.#push({ type: "stream", ticket, event: "opened", call: typed });
  }

  halfClosed(call: StreamCall): void {
    const stream = this.#streamOf(call);
    if (stream === undefined) call.end(status.INVALID_ARGUMENT, "the stream has no request");
    else this.#enqueue(stream, { type: "stream", ticket: stream.ticket, event: "half_closed" }, 0);
  }

  draining(call: StreamCall): void {
    call.abort(status.UNAVAILABLE, STOPPING);
  }

  cancelled(call: StreamCall): void {
    const stream = this.#streamOf(call);
    if (stream === undefined) return;
    this.#forget(stream);
    this.#push({ type: "stream", ticket: stream.ticket, event: "cancelled" });
  }

  #streamOf(call: StreamCall): Stream<Call> | undefined {
    return this.#open.get(call.context as Ticket);
  }

  #enqueue(stream: Stream<Call>, input: StreamInput<Call>, bytes: number): void {
    stream.unread.push({ input, bytes });
    this.#unreadBytes += bytes;
    this.#deliver(stream);
    if (this.#unreadBytes <= MAX_UNREAD_BYTES) return;
    stream.call.abort(status.UNAVAILABLE, `unread requests exceed ${MAX_UNREAD_BYTES} bytes`);
  }

  #deliver(stream: Stream<Call>): void {
    const next = stream.reading ? stream.unread.shift() : undefined;
    if (next !== undefined) {
      stream.reading = false;
      this.#unreadBytes -= next.bytes;
      this.#push(next.input);
    }
    stream.call.setPaused(stream.unread.length > 0);
  }

  #forget(stream: Stream<Call>): void {
    this.#open.delete(stream.ticket);
    for (const { bytes } of stream.unread.splice(0)) this.#unreadBytes -= bytes;
  }
}
