/** gRPC calls as the request path sees them. The runtime has HTTP/2 behind these types. */
import type { Traits } from "../protocol/clients.ts";
import type { Status } from "../protocol/status.ts";
import type { Hold } from "./ports.ts";

/** The status message of a stream that the server ends. */
export const STOPPING = "the server is stopping";

/** The server's side of a call. It ends once; whatever is sent afterwards is ignored. */
export interface RpcCall {
  readonly method: {
    readonly path: string;
    readonly clientStreaming: boolean;
    readonly serverStreaming: boolean;
  };
  readonly connection: { readonly outbox: { readonly unsentBytes: number } };
  /** The header `user-agent`. */
  readonly agent?: string | undefined;
  /** Undefined if the client has none. */
  readonly traits?: Traits | undefined;
  /** This time is on the clock of the server's timers. */
  readonly startedAt: number;
  /** The encoded size of the latest request message. */
  readonly lastMessageBytes: number;
  /** The memory of that message, if it is large. */
  readonly hold?: Hold | undefined;
  readonly ended: boolean;
  /** Belongs to the handler that serves the call. */
  context: unknown;
  /** Sends the only response, and ends the call. `bytes` is its estimated size, if known. */
  reply(message: unknown, bytes?: number): void;
  /** The message may wait for others of this step. */
  send(message: unknown): void;
  sendNow(message: unknown, bytes?: number): void;
  end(code?: number, message?: string): void;
  /** Ends the call, and tells its handler to drop its work. */
  abort(code: number, message: string): void;
}

/** All methods of a service may share one handler. */
export interface Handler<Call> {
  /** A message has arrived; of a unary call it is the only one. */
  message(call: Call, message: unknown): void;
  /** The client sends no more. Only for streams. */
  halfClosed?(call: Call): void;
  /** The server is about to close: a stream may end once all its requests are answered. */
  draining?(call: Call): void;
  /** The client, a deadline or the connection has ended the call before the handler did. */
  cancelled?(call: Call): void;
}

/** `handlerOf` must name the same handler for all events of a call. */
export const choosing = <Call>(handlerOf: (call: Call) => Handler<Call>): Handler<Call> => ({
  message: (call, message) => handlerOf(call).message(call, message),
  halfClosed: (call) => handlerOf(call).halfClosed?.(call),
  draining: (call) => handlerOf(call).draining?.(call),
  cancelled: (call) => handlerOf(call).cancelled?.(call),
});

/** The client's side of a stream. */
export interface ClientStream<Request> {
  /** Leaves at the end of the current turn, together with what else was sent in it. */
  send(message: Request): void;
  /** Bytes of earlier turns that wait for the server's window. */
  readonly unsentBytes?: number;
  /** While paused, the server can send only what its window still allows. */
  setPaused?(paused: boolean): void;
  halfClose(): void;
  cancel(): void;
}

export interface StreamEvents<Response> {
  readonly message: (message: Response) => void;
  /** Once, as the last event. */
  readonly ended: (status: Status) => void;
}
