/**
 * Turns gRPC calls into requests of a state machine. A unary call is one request, and so is each
 * message of a client stream. Replies are sent in the order in which the state machine gives them.
 * A stream ends when the client has half-closed it and all requests are answered.
 */
import type { Ticket } from "../../engine/base/ids.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import type { Hold, Waiter } from "../../engine/service/ports.ts";
import { STOPPING } from "../../engine/service/rpc.ts";
import type { Handler, ServerCall } from "../../runtime/grpc/server-call.ts";
import * as status from "../../runtime/grpc/status.ts";
import { queueOf } from "./admission.ts";
import type { Requests } from "./requests.ts";

type NameOf = (path: string) => string;

/**
 * Caches `nameOf`, for the paths of served methods. The names are interned as property names are,
 * so the engine's many comparisons of a method compare addresses.
 */
export function interning(nameOf: NameOf): NameOf {
  const names = new Map<string, string>();
  return (path) => {
    let name = names.get(path);
    if (name === undefined) names.set(path, (name = Object.keys({ [nameOf(path)]: true })[0]!));
    return name;
  };
}

/** The short name of a method, which identifies it in the engine. */
export const methodName: NameOf = interning((path) => path.slice(path.lastIndexOf("/") + 1));

/** A unary call: one request and one reply. */
class UnaryWaiter implements Waiter {
  readonly call: ServerCall;
  ticket: Ticket | undefined;

  constructor(call: ServerCall) {
    this.call = call;
  }

  get hold(): Hold | undefined {
    return this.call.hold;
  }

  get ended(): boolean {
    return this.call.ended;
  }

  get timeoutMs(): number {
    return this.call.timeoutMs;
  }

  answered(response: unknown, bytes?: number): void {
    if (this.call.method.serverStreaming) {
      this.call.send(response);
      this.call.end();
    } else {
      this.call.reply(response, bytes);
    }
  }

  refused(code: number, message: string): void {
    this.call.end(code, message);
  }
}

/** A stream of requests: each of its messages waits under a ticket of its own. */
class StreamState {
  readonly call: ServerCall;
  /** Tickets not answered yet, oldest first. */
  readonly open = new Set<Ticket>();
  halfClosed = false;
  draining = false;

  constructor(call: ServerCall) {
    this.call = call;
  }

  endIfDone(): void {
    if (this.open.size > 0) return;
    if (this.halfClosed) this.call.end();
    else if (this.draining) this.call.end(status.UNAVAILABLE, STOPPING);
  }
}

class StreamWaiter implements Waiter {
  readonly hold: Hold | undefined;
  readonly #stream: StreamState;
  ticket: Ticket | undefined;

  constructor(stream: StreamState) {
    this.hold = stream.call.hold;
    this.#stream = stream;
  }

  answered(response: unknown): void {
    this.#stream.call.send(response);
    this.#settle();
  }

  /** A stream has one status for all of its messages. */
  refused(code: number, message: string): void {
    this.#stream.call.end(code, message);
    this.#settle();
  }

  #settle(): void {
    if (this.ticket !== undefined) this.#stream.open.delete(this.ticket);
    this.#stream.endIfDone();
  }
}

export function createServiceHandler(requests: Requests, nameOf: NameOf = methodName): Handler {
  return {
    message(call, message) {
      const name = nameOf(call.method.path);
      if (call.method.clientStreaming) {
        const stream = streamOf(call);
        const waiter = new StreamWaiter(stream);
        waiter.ticket = requests.ask(name, message, waiter);
        stream.open.add(waiter.ticket);
      } else {
        const waiter = new UnaryWaiter(call);
        call.context = waiter;
        const queue = queueOf(call, requests);
        if (call.traits === undefined || requests.scans === undefined)
          queue.admit(name, message, waiter);
        else
          requests.scans.admit(
            queue,
            { method: name, request: message } as TikvCall,
            waiter,
            call.traits,
          );
      }
    },
    halfClosed(call) {
      const stream = streamOf(call);
      stream.halfClosed = true;
      stream.endIfDone();
    },
    draining(call) {
      const { context } = call;
      if (!(context instanceof StreamState)) return;
      context.draining = true;
      context.endIfDone();
    },
    cancelled(call) {
      const { context } = call;
      if (context instanceof UnaryWaiter) {
        if (context.ticket !== undefined) requests.cancel(context.ticket);
      } else if (context instanceof StreamState) {
        for (const ticket of context.open) requests.cancel(ticket);
      }
    },
  };
}

function streamOf(call: ServerCall): StreamState {
  if (call.context instanceof StreamState) return call.context;
  const stream = new StreamState(call);
  call.context = stream;
  return stream;
}
