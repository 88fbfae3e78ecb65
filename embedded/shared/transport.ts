/**
 * The client's ports in a shared database. They follow the owner, and calls wait for a takeover.
 */
import { FeedInbox } from "../../client/core/feed/inbox.ts";
import type { Answer, CallOptions, DirectCalls, FeedStream } from "../../client/core/ports.ts";
import { failed } from "../../client/core/transport/call-failures.ts";
import type { PdCall, PdReply, TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import { UNAVAILABLE } from "../../engine/protocol/status.ts";
import type { ClosablePorts } from "../../client/node/override.ts";
import { clearTimeout, performance, setTimeout } from "../real-timers.ts";
import type { RoleEnd } from "./ownership.ts";

type Transport = ClosablePorts["transport"];

/** This process as the owner, as the guest of one owner, or as a reader of the files. */
export interface Role {
  readonly transport: Transport;
  readonly direct: Partial<DirectCalls>;
  readonly ended: Promise<RoleEnd>;
  stop(): Promise<void>;
}

export class SharedTransport implements Transport {
  /** Why there is no owner to call, for the message of a timeout. */
  problem = "";
  readonly direct: DirectCalls = {
    timestamp: () => this.#role?.direct.timestamp?.(),
    get: (key, version) => this.#role?.direct.get?.(key, version),
    read: (call) => this.#role?.direct.read?.(call),
    getLatest: (key, caller) => this.#role?.direct.getLatest?.(key, caller),
  };
  /** Each call leaves at its timeout. */
  readonly #waiting = new Set<() => void>();
  #role: Role | undefined;
  #isClosed = false;

  get calls(): Transport["calls"] {
    return this.#role?.transport.calls ?? { made: 0, pending: this.#waiting.size };
  }

  use(role: Role | undefined): void {
    this.#role = role;
    if (role !== undefined) for (const wake of this.#waiting) wake();
  }

  tikv(address: string, call: TikvCall, options: CallOptions): Promise<Answer<TikvReply>> {
    return (
      this.#role?.transport.tikv(address, call, options) ??
      this.#afterTakeover(options, (next, left) => next.tikv(address, call, left))
    );
  }

  pd(endpoint: string, call: PdCall, options: CallOptions): Promise<Answer<PdReply>> {
    return (
      this.#role?.transport.pd(endpoint, call, options) ??
      this.#afterTakeover(options, (next, left) => next.pd(endpoint, call, left))
    );
  }

  readonly feed: (address: string) => FeedStream = (address) => {
    const stream = this.#role?.transport.feed?.(address);
    if (stream !== undefined) return stream;
    const inbox = new FeedInbox();
    inbox.end({ code: UNAVAILABLE, message: this.problem });
    return { send: () => undefined, receive: () => inbox.receive(), cancel: () => undefined };
  };

  /** No call waits any longer. */
  close(): void {
    this.#isClosed = true;
    for (const wake of this.#waiting) wake();
  }

  #afterTakeover<Reply>(
    { timeoutMs, signal }: CallOptions,
    send: (transport: Transport, options: CallOptions) => Promise<Answer<Reply>>,
  ): Promise<Answer<Reply>> {
    const deadlineMs = performance.now() + timeoutMs;
    return new Promise((resolve) => {
      const wake = (): void => {
        clearTimeout(timer);
        signal?.removeEventListener("abort", wake);
        this.#waiting.delete(wake);
        const left = { timeoutMs: Math.max(1, deadlineMs - performance.now()), signal };
        if (this.#role !== undefined) resolve(send(this.#role.transport, left));
        else resolve(failed({ code: UNAVAILABLE, message: this.problem, isUnsent: true }, signal));
      };
      const timer = setTimeout(wake, timeoutMs);
      signal?.addEventListener("abort", wake);
      this.#waiting.add(wake);
      if (this.#isClosed || signal?.aborted === true) wake();
    });
  }
}
