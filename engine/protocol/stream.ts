/**
 * gRPC streams as inputs and effects of a state machine. One message is outstanding in each
 * direction, so a machine needs no queue: it gets the next request only after `read`, and may send
 * again only after `writable`. The driver turns both into the flow control of its transport.
 *
 * Streams have their own tickets. Both sides ignore events of a stream that has ended.
 */
import type { Ticket } from "../base/ids.ts";

interface OfStream {
  readonly type: "stream";
  readonly ticket: Ticket;
}

export type StreamInput<Call> =
  /** `opened` carries the first request. A new stream is writable. */
  | (OfStream & { readonly event: "opened" | "message"; readonly call: Call })
  /** Answers a `read` after the last request of a client-streaming method. */
  | (OfStream & { readonly event: "half_closed" })
  | (OfStream & { readonly event: "writable" })
  /** The client, its deadline or its connection has ended the stream. */
  | (OfStream & { readonly event: "cancelled" });

export type StreamEffect<Reply> =
  | (OfStream & { readonly action: "read" })
  | (OfStream & { readonly action: "send"; readonly reply: Reply })
  /** With a gRPC status. It may follow a `send` at once. */
  | (OfStream & { readonly action: "end"; readonly code: number; readonly message: string });

export const readStream = (ticket: Ticket): StreamEffect<never> => ({
  type: "stream",
  ticket,
  action: "read",
});

export const sendStream = <Reply>(ticket: Ticket, reply: Reply): StreamEffect<Reply> => ({
  type: "stream",
  ticket,
  action: "send",
  reply,
});

export const endStream = (ticket: Ticket, code = 0, message = ""): StreamEffect<never> => ({
  type: "stream",
  ticket,
  action: "end",
  code,
  message,
});

export const describeStream = (item: StreamInput<unknown> | StreamEffect<unknown>): string =>
  `stream ${item.ticket}: ${"event" in item ? item.event : item.action}`;
