/** Carries the calls of the engine's `TimestampBatcher` over one `Tso` stream. */
import type { Answer, CallOptions, Clock } from "../../engine/client/ports.ts";
import {
  TimestampBatcher,
  TSO_TIMED_OUT,
} from "../../engine/client/transport/timestamp-batcher.ts";
import type { TsoRequest, TsoResponse } from "../../engine/protocol/gen/pdpb.ts";
import { PD_SERVICE } from "../../engine/protocol/services.ts";
import type { ClientStream, GrpcClient } from "../grpc/client.ts";
import { CANCELLED, failed } from "../../engine/client/transport/call-failures.ts";

export class TimestampStream {
  readonly #client: GrpcClient;
  readonly #batcher: TimestampBatcher;
  #stream: ClientStream<TsoRequest> | undefined;
  #pending: ((answer: Answer<TsoResponse>) => void) | undefined;
  #closed = false;

  constructor(client: GrpcClient, clock: Clock) {
    this.#client = client;
    this.#batcher = new TimestampBatcher(
      (request, timeoutMs) => this.#send(request, timeoutMs),
      clock,
      () => new Promise((resolve) => setImmediate(resolve)),
    );
  }

  ask(request: TsoRequest, options: CallOptions): Promise<Answer<TsoResponse>> {
    return this.#batcher.ask(request, options);
  }

  close(): void {
    this.#closed = true;
    this.#end(CANCELLED);
  }

  #send(request: TsoRequest, timeoutMs: number): Promise<Answer<TsoResponse>> {
    if (this.#closed) return Promise.resolve(CANCELLED);
    return new Promise((resolve) => {
      const timer = setTimeout(() => this.#end(TSO_TIMED_OUT), timeoutMs);
      this.#pending = (answer) => {
        clearTimeout(timer);
        resolve(answer);
      };
      this.#stream ??= this.#open();
      this.#stream.send(request);
    });
  }

  #open(): ClientStream<TsoRequest> {
    const stream: ClientStream<TsoRequest> = this.#client.stream(PD_SERVICE.methods.Tso, {
      message: (reply) => {
        if (this.#stream === stream) this.#pending?.({ ok: true, reply });
      },
      ended: (end) => {
        if (this.#stream === stream) this.#end(failed(end, undefined));
      },
    });
    return stream;
  }

  /** Drops the stream, so that a late response is not taken for that of the next call. */
  #end(answer: Answer<never>): void {
    const stream = this.#stream;
    this.#stream = undefined;
    stream?.cancel();
    this.#pending?.(answer);
  }
}
