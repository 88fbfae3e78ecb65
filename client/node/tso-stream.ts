/** Makes one `Tso` call at a time on a stream that stays open, which costs less than new calls. */
import type { Answer } from "../core/ports.ts";
import { TSO_TIMED_OUT } from "../core/transport/timestamp-batcher.ts";
import type { TsoRequest, TsoResponse } from "../../engine/protocol/gen/pdpb.ts";
import { PD_SERVICE } from "../../engine/protocol/services.ts";
import type { Timers } from "../../engine/service/ports.ts";
import { TIMERS } from "../../runtime/timers.ts";
import type { ClientStream, GrpcClient } from "../../runtime/grpc/client.ts";
import { CANCELLED, failed } from "../core/transport/call-failures.ts";

export class TsoStream {
  readonly #client: GrpcClient;
  readonly #timers: Timers;
  #stream: ClientStream<TsoRequest> | undefined;
  #pending: ((answer: Answer<TsoResponse>) => void) | undefined;
  #closed = false;

  constructor(client: GrpcClient, timers: Timers = TIMERS) {
    this.#timers = timers;
    this.#client = client;
  }

  get isFree(): boolean {
    return this.#pending === undefined;
  }

  close(): void {
    this.#closed = true;
    this.#end(CANCELLED);
  }

  /** The stream must be free. */
  send(request: TsoRequest, timeoutMs: number): Promise<Answer<TsoResponse>> {
    if (this.#closed) return Promise.resolve(CANCELLED);
    return new Promise((resolve) => {
      const timer = this.#timers.set(timeoutMs, () => this.#end(TSO_TIMED_OUT));
      this.#pending = (answer) => {
        this.#pending = undefined;
        this.#timers.clear(timer);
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
