/** The client library's transport: gRPC to stores and to the placement driver. */
import type { Answer, CallOptions, FeedStream, Transport } from "../core/ports.ts";
import { CANCELLED, CANCELLED_UNSENT } from "../core/transport/call-failures.ts";
import type { PdCall, PdReply, TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import { createGrpcClient } from "../../runtime/grpc/client.ts";
import type { Dial, TlsSource } from "../../runtime/grpc/client.ts";
import { ConnectionCache } from "../../runtime/grpc/connection-cache.ts";
import { CallGathering } from "./call-gathering.ts";
import { openFeedStream } from "./feed-stream.ts";
import { NodeConnection } from "./node-connection.ts";

export { chance, MonotonicClock } from "./clock.ts";

/** Connections to all addresses that were ever called, one each. */
export class GrpcTransport implements Transport {
  readonly #tls: TlsSource | undefined;
  readonly #dial: Dial | undefined;
  readonly #gathering = new CallGathering();
  readonly #connections = new ConnectionCache(
    (address) =>
      new NodeConnection(
        createGrpcClient(address, this.#tls, this.#dial),
        address,
        this.#gathering.later,
      ),
  );
  readonly #feeds = new Set<FeedStream>();
  readonly #timers: NodeJS.Timeout[] = [];
  #closed = false;

  /** With `tls`, all connections are encrypted. */
  constructor(tls?: TlsSource, dial?: Dial) {
    this.#dial = dial;
    this.#tls = tls;
  }

  tikv(address: string, call: TikvCall, options: CallOptions): Promise<Answer<TikvReply>> {
    if (this.#closed || options.signal?.aborted === true) return Promise.resolve(CANCELLED_UNSENT);
    const { connection, release } = this.#connections.acquire(address);
    this.#gathering.began();
    return new Promise((resolve) =>
      connection.tikv(call, options, (answer) => {
        resolve(answer);
        this.#gathering.ended();
        release();
      }),
    );
  }

  async pd(endpoint: string, call: PdCall, options: CallOptions): Promise<Answer<PdReply>> {
    if (this.#closed || options.signal?.aborted === true) return CANCELLED;
    const { connection, release } = this.#connections.acquire(endpoint);
    this.#gathering.began();
    const answer = await connection.pd(call, options);
    this.#gathering.ended();
    release();
    return answer;
  }

  readonly reconnect: (address: string) => void = (address) => this.#connections.reconnect(address);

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
    for (const stream of this.#feeds) stream.cancel();
    this.#connections.close();
  }
}
