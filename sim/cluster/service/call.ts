/** A simulated server's side of a gRPC call, for the handlers of `engine/service/`. */
import type { Traits } from "../../../engine/protocol/clients.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { OK } from "../../../engine/protocol/status.ts";
import type { AdmittedWaiter } from "../../../engine/service/admission/entry.ts";
import type { AdmissionQueue } from "../../../engine/service/admission/queue.ts";
import type { Handler, RpcCall, StreamEvents } from "../../../engine/service/rpc.ts";
import type { ScanGuard } from "../../../engine/service/scans/guard.ts";

export interface Connection {
  readonly outbox: { readonly unsentBytes: number };
  readonly queue: AdmissionQueue;
  resume(): void;
}

export interface CallHeader {
  /** The method as the engine names it. */
  readonly name: string;
  readonly method: RpcCall["method"];
  /** The node whose rights count. Forwarding keeps it. */
  readonly caller: number;
  /** The name of the server that the call is to be forwarded to. */
  readonly forwardTo?: string | undefined;
  /** The value of `grpc-timeout`. */
  readonly timeoutMs?: number | undefined;
  readonly traits?: Traits | undefined;
  /** The value of `user-agent`. */
  readonly agent?: string;
}

/** Carries the server's output to the client. */
export interface CallOutput extends StreamEvents<unknown> {
  /** True if the call has ended outside the handlers. */
  readonly isClosed?: () => boolean;
}

export class SimulatedCall implements RpcCall {
  readonly header: CallHeader;
  readonly method: RpcCall["method"];
  readonly connection: Connection;
  readonly startedAt: number;
  readonly lastMessageBytes = 120;
  context: unknown = undefined;
  isDraining = false;
  readonly #handler: Handler<SimulatedCall>;
  readonly #output: CallOutput;
  #ended = false;

  constructor(
    header: CallHeader,
    connection: Connection,
    startedAt: number,
    handler: Handler<SimulatedCall>,
    output: CallOutput,
  ) {
    this.header = header;
    this.method = header.method;
    this.connection = connection;
    this.startedAt = startedAt;
    this.#handler = handler;
    this.#output = output;
  }

  get agent(): string | undefined {
    return this.header.agent;
  }

  get traits(): Traits | undefined {
    return this.header.traits;
  }

  get timeoutMs(): number {
    return this.header.timeoutMs ?? Infinity;
  }

  get ended(): boolean {
    return this.#ended || this.#output.isClosed?.() === true;
  }

  reply(message: unknown): void {
    this.send(message);
    this.end();
  }

  send(message: unknown): void {
    if (this.ended) return;
    this.#output.message(message);
    this.connection.resume();
  }

  sendNow(message: unknown): void {
    this.send(message);
  }

  end(code: number = OK, message = ""): void {
    if (this.ended) return;
    this.#ended = true;
    this.#output.ended({ code, message });
  }

  abort(code: number, message: string): void {
    if (this.ended) return;
    this.end(code, message);
    this.#handler.cancelled?.(this);
  }

  receive(message: unknown): void {
    if (this.ended) return;
    this.#handler.message(this, message);
    this.connection.resume();
  }

  receiveEnd(): void {
    if (!this.ended) this.#handler.halfClosed?.(this);
  }

  /** The client has cancelled the call, or the connection is lost. */
  receiveClose(): void {
    if (this.ended) return;
    this.#ended = true;
    this.#handler.cancelled?.(this);
  }

  drain(): void {
    this.isDraining = true;
    if (!this.ended) this.#handler.draining?.(this);
  }
}

/** Only a store has `scans`. */
export const unaryHandler = (
  cancelled: (call: SimulatedCall) => void,
  scans?: ScanGuard,
): Handler<SimulatedCall> => ({
  message(call, request) {
    const { name: method, timeoutMs, traits } = call.header;
    const waiter: AdmittedWaiter = {
      call,
      ticket: undefined,
      timeoutMs,
      get ended() {
        return call.ended;
      },
      answered: (response) => call.reply(response),
      refused: (code, message) => call.end(code, message),
    };
    const { queue } = call.connection;
    if (traits === undefined || scans === undefined) queue.admit(method, request, waiter);
    else scans.admit(queue, { method, request } as TikvCall, waiter, traits);
  },
  cancelled,
});
