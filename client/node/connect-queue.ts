/**
 * Holds the calls to a store until it has answered the HTTP/2 preface. A call that ends here, by a
 * failed connect, its deadline or its signal, is known not to have been sent.
 */
import type { Answer, CallOptions } from "../core/ports.ts";
import { failed } from "../core/transport/call-failures.ts";
import type { GrpcClient } from "../../runtime/grpc/client.ts";
import {
  CANCELLED,
  DEADLINE_EXCEEDED,
  type Status,
  UNAVAILABLE,
} from "../../runtime/grpc/status.ts";
import { withLookupDelay } from "../../runtime/network/lookup.ts";

/** After a connect fails, the calls of this period share the next attempt. */
const RECONNECT_MS = 50;

export class ConnectQueue {
  readonly #client: GrpcClient;
  readonly #address: string;
  /** In the order of the calls. Each leaves at its deadline. */
  readonly #waiting = new Set<(failure: Status | undefined) => void>();
  #isConnecting = false;
  #pause: NodeJS.Timeout | undefined;

  constructor(client: GrpcClient, address: string) {
    this.#client = client;
    this.#address = address;
  }

  get mustWait(): boolean {
    return this.#waiting.size > 0 || !this.#client.isConnected();
  }

  /** Calls either `send`, with the time that is left, or `fail`. */
  add(
    { timeoutMs, signal }: CallOptions,
    send: (options: CallOptions) => void,
    fail: (answer: Answer<never>) => void,
  ): void {
    const deadlineMs = performance.now() + timeoutMs;
    const leave = (failure: Status | undefined): void => {
      if (!this.#waiting.delete(leave)) return;
      clearTimeout(timer);
      signal?.removeEventListener("abort", giveUp);
      if (failure !== undefined) fail(failed({ ...failure, isUnsent: true }, signal));
      else send({ timeoutMs: Math.max(1, deadlineMs - performance.now()), signal });
    };
    const giveUp = (): void => {
      const message = withLookupDelay("deadline exceeded", this.#address);
      leave({ code: DEADLINE_EXCEEDED, message });
    };
    const timer = setTimeout(giveUp, timeoutMs);
    signal?.addEventListener("abort", giveUp, { once: true });
    this.#waiting.add(leave);
    // A call with little time cannot afford the pause.
    if (this.#pause === undefined || timeoutMs < 4 * RECONNECT_MS) this.#connect();
  }

  close(): void {
    for (const leave of this.#waiting) leave({ code: CANCELLED, message: "the client was closed" });
  }

  #connect(): void {
    clearTimeout(this.#pause);
    this.#pause = undefined;
    if (this.#isConnecting || this.#waiting.size === 0) return;
    this.#isConnecting = true;
    void this.#client.connect().then((message) => {
      this.#isConnecting = false;
      const failure = message === undefined ? undefined : { code: UNAVAILABLE, message };
      if (failure !== undefined)
        this.#pause = setTimeout(() => this.#connect(), RECONNECT_MS).unref();
      for (const leave of this.#waiting) leave(failure);
    });
  }
}
