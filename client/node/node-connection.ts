/** The client library's calls over one connection, to a store or to a member of PD. */
import { ENCODING_FAILED } from "../core/calls/error-texts.ts";
import type { Answer, CallOptions } from "../core/ports.ts";
import { CANCELLED, failed } from "../core/transport/call-failures.ts";
import { CommandStream } from "../core/transport/command-stream.ts";
import { PD_METHODS, TIKV_SERVICE } from "../../engine/protocol/services.ts";
import type { PdCall, PdReply, TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import type { GrpcClient } from "../../runtime/grpc/client.ts";
import type { Method } from "../../runtime/grpc/method.ts";
import { INVALID_ARGUMENT } from "../../runtime/grpc/status.ts";
import { withLookupDelay } from "../../runtime/network/lookup.ts";
import { CallTimers } from "./call-timers.ts";
import { ConnectQueue } from "./connect-queue.ts";
import { TimestampStream } from "./timestamps.ts";

export class NodeConnection {
  readonly #client: GrpcClient;
  readonly #address: string;
  readonly #queue: ConnectQueue;
  readonly #commands: CommandStream;
  readonly #timestamps: TimestampStream;

  /** `later` runs its argument when the calls that should share a message have been made. */
  constructor(client: GrpcClient, address: string, later: (run: () => void) => void) {
    const timers = new CallTimers();
    this.#timestamps = new TimestampStream(client, timers, later);
    this.#client = client;
    this.#address = address;
    this.#queue = new ConnectQueue(client, address);
    this.#commands = new CommandStream({
      timers,
      afterTurn: later,
      open: (events) => client.stream(TIKV_SERVICE.methods.BatchCommands, events),
      sendAlone: (call, options, done) =>
        void this.#unary<TikvReply>(TIKV_SERVICE.methods[call.method], call, options).then(done),
    });
  }

  tikv(call: TikvCall, options: CallOptions, done: (answer: Answer<TikvReply>) => void): void {
    if (this.#queue.mustWait)
      this.#queue.add(options, (left) => this.#commands.call(call, left, done), done);
    else this.#commands.call(call, options, done);
  }

  async pd(call: PdCall, options: CallOptions): Promise<Answer<PdReply>> {
    if (call.method !== "Tso") return this.#unary(PD_METHODS[call.method], call, options);
    const result = await this.#timestamps.ask(call.request, options);
    if (result.ok) return { ok: true, reply: { method: "Tso", response: result.reply } };
    return { ...result, message: withLookupDelay(result.message, this.#address) };
  }

  /** Cancels the calls in progress. */
  close(): void {
    this.#queue.close();
    this.#timestamps.close();
    this.#commands.close();
    this.#client.close();
  }

  async #unary<Reply>(
    method: unknown,
    { method: name, request }: TikvCall | PdCall,
    { timeoutMs, signal }: CallOptions,
  ): Promise<Answer<Reply>> {
    if (signal?.aborted === true) return CANCELLED;
    const result = await this.#client
      .unary(method as Method, request, {
        timeoutMs,
        // Users pass a real `AbortSignal`; the engine's type is a subset of it.
        ...(signal === undefined ? {} : { signal: signal as AbortSignal }),
      })
      .catch((error: unknown) => ({
        ok: false as const,
        code: INVALID_ARGUMENT,
        message: `${ENCODING_FAILED}: ${String(error)}`,
      }));
    if (!result.ok) return failed(result, signal);
    return { ok: true, reply: { method: name, response: result.response } as Reply };
  }
}
