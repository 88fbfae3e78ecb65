/** Carries the calls of the engine's `TimestampBatcher` over one `Tso` stream. */
import type { Answer, CallOptions, Clock } from "../core/ports.ts";
import { TimestampBatcher } from "../core/transport/timestamp-batcher.ts";
import type { TsoRequest, TsoResponse } from "../../engine/protocol/gen/pdpb.ts";
import type { Timers } from "../../engine/service/ports.ts";
import type { GrpcClient } from "../../runtime/grpc/client.ts";
import { TsoStream } from "./tso-stream.ts";

export class TimestampStream {
  readonly #stream: TsoStream;
  readonly #batcher: TimestampBatcher;

  constructor(client: GrpcClient, timers: Clock & Timers, later: (run: () => void) => void) {
    this.#stream = new TsoStream(client, timers);
    this.#batcher = new TimestampBatcher(
      (request, timeoutMs) => this.#stream.send(request, timeoutMs),
      timers,
      () => new Promise(later),
    );
  }

  ask(request: TsoRequest, options: CallOptions): Promise<Answer<TsoResponse>> {
    return this.#batcher.ask(request, options);
  }

  close(): void {
    this.#stream.close();
  }
}
