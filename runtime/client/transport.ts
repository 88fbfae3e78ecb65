/** The client library's transport: gRPC to stores and to the placement driver. */
import { CommandStream } from "../../engine/client/transport/command-stream.ts";
import { ENCODING_FAILED } from "../../engine/client/calls/error-texts.ts";
import type { CallOptions, FeedStream, Transport } from "../../engine/client/ports.ts";
import type { Answer } from "../../engine/client/ports.ts";
import { PD_METHODS, TIKV_SERVICE } from "../../engine/protocol/services.ts";
import type { PdCall, PdReply, TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import { createGrpcClient } from "../grpc/client.ts";
import type { Dial, GrpcClient, TlsOptions } from "../grpc/client.ts";
import type { Method } from "../grpc/method.ts";
import * as status from "../grpc/status.ts";
import { withLookupDelay } from "../network/lookup.ts";
import { MonotonicClock } from "./clock.ts";
import { TIMERS } from "../timers.ts";
import { TimestampStream } from "./timestamps.ts";
import { CANCELLED, failed } from "../../engine/client/transport/call-failures.ts";
import { endOrAbort } from "../../engine/client/calls/signals.ts";
import { openFeedStream } from "./feed-stream.ts";

export { chance, MonotonicClock } from "./clock.ts";

/** After a store's connection fails, the calls of this period share the next attempt to connect. */
const RECONNECT_MS = 50;

/** Connections to all addresses that were ever called, one each. */
export class GrpcTransport implements Transport {
  readonly #tls: TlsOptions | undefined;
  readonly #dial: Dial | undefined;
  readonly #clients = new Map<string, GrpcClient>();
  readonly #timestamps = new Map<string, TimestampStream>();
  readonly #commands = new Map<string, CommandStream>();
  /** The pauses before the next attempts to connect, by address. */
  readonly #reconnects = new Map<string, Promise<void>>();
  readonly #feeds = new Set<FeedStream>();
  readonly #timers: NodeJS.Timeout[] = [];
  #closed = false;

  /** With `tls`, all connections are encrypted. */
  constructor(tls?: TlsOptions, dial?: Dial) {
    this.#dial = dial;
    this.#tls = tls;
  }

  tikv(address: string, call: TikvCall, options: CallOptions): Promise<Answer<TikvReply>> {
    const pause = this.#reconnects.get(address);
    const { timeoutMs, signal } = options;
    // A call with little time cannot afford the pause.
    if (pause === undefined || timeoutMs < 4 * RECONNECT_MS)
      return this.#send(address, call, options);
    const startMs = performance.now();
    return (signal ? endOrAbort(pause, signal) : pause).then(() => {
      const leftMs = Math.max(1, timeoutMs - (performance.now() - startMs));
      return this.#send(address, call, { timeoutMs: leftMs, signal });
    });
  }

  #send(address: string, call: TikvCall, options: CallOptions): Promise<Answer<TikvReply>> {
    if (this.#closed) return Promise.resolve(CANCELLED);
    const stream = this.#commands.get(address) ?? this.#addCommandStream(address);
    return new Promise((resolve) => stream.call(call, options, resolve));
  }

  async pd(endpoint: string, call: PdCall, options: CallOptions): Promise<Answer<PdReply>> {
    if (call.method === "Tso") return this.#timestamp(endpoint, call.request, options);
    const method = PD_METHODS[call.method];
    return this.#unary(endpoint, method, call, options) as Promise<Answer<PdReply>>;
  }

  readonly feed: (address: string) => FeedStream = (address) => {
    const client = createGrpcClient(address, this.#tls, this.#dial);
    const stream = openFeedStream(client, () => this.#feeds.delete(stream));
    this.#feeds.add(stream);
    if (this.#closed) stream.cancel();
    return stream;
  };

  readonly repeat: (ms: number, run: () => void) => void = (ms, run) => {
    if (!this.#closed) this.#timers.push(setInterval(run, ms).unref());
  };

  /** Cancels the calls in progress. Every later call is answered as cancelled. */
  close(): void {
    this.#closed = true;
    for (const timer of this.#timers) clearInterval(timer);
    for (const stream of this.#timestamps.values()) stream.close();
    for (const stream of this.#commands.values()) stream.close();
    for (const stream of this.#feeds) stream.cancel();
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
  }

  #addCommandStream(address: string): CommandStream {
    const stream = new CommandStream({
      timers: TIMERS,
      afterTurn: (run) => void setImmediate(run),
      open: (events) =>
        this.#client(address).stream(TIKV_SERVICE.methods.BatchCommands, {
          ...events,
          ended: (end) => {
            if (end.code === status.UNAVAILABLE) this.#delayReconnect(address);
            events.ended(end);
          },
        }),
      sendAlone: (call, options, done) => {
        const answer = this.#unary(address, TIKV_SERVICE.methods[call.method], call, options);
        void (answer as Promise<Answer<TikvReply>>).then(done);
      },
      explain: (message) => withLookupDelay(message, address),
    });
    this.#commands.set(address, stream);
    return stream;
  }

  #delayReconnect(address: string): void {
    if (this.#closed || this.#reconnects.has(address)) return;
    const pause = new Promise((resolve) => setTimeout(resolve, RECONNECT_MS));
    this.#reconnects.set(
      address,
      pause.then(() => void this.#reconnects.delete(address)),
    );
  }

  async #unary(
    address: string,
    method: unknown,
    { method: name, request }: { readonly method: string; readonly request: unknown },
    { timeoutMs, signal }: CallOptions,
  ): Promise<Answer<unknown>> {
    if (signal?.aborted === true || this.#closed) return CANCELLED;
    const result = await this.#client(address)
      .unary(method as Method, request, {
        timeoutMs,
        // Users pass a real `AbortSignal`; the engine's type is a subset of it.
        ...(signal === undefined ? {} : { signal: signal as AbortSignal }),
      })
      .catch((error: unknown) => ({
        ok: false as const,
        code: status.INVALID_ARGUMENT,
        message: `${ENCODING_FAILED}: ${String(error)}`,
      }));
    if (result.ok) return { ok: true, reply: { method: name, response: result.response } };
    return failed(result, signal);
  }

  async #timestamp(
    endpoint: string,
    request: Extract<PdCall, { method: "Tso" }>["request"],
    { timeoutMs, signal }: CallOptions,
  ): Promise<Answer<PdReply>> {
    if (signal?.aborted === true || this.#closed) return CANCELLED;
    let stream = this.#timestamps.get(endpoint);
    if (stream === undefined) {
      stream = new TimestampStream(this.#client(endpoint), new MonotonicClock());
      this.#timestamps.set(endpoint, stream);
    }
    const result = await stream.ask(request, { timeoutMs, signal });
    if (result.ok) return { ok: true, reply: { method: "Tso", response: result.reply } };
    return { ...result, message: withLookupDelay(result.message, endpoint) };
  }

  #client(address: string): GrpcClient {
    let client = this.#clients.get(address);
    if (client === undefined) {
      client = createGrpcClient(address, this.#tls, this.#dial);
      this.#clients.set(address, client);
    }
    return client;
  }
}
