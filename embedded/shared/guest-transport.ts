/** A guest's gRPC connections to one owner. */
import type { Socket } from "node:net";
import type { Key } from "../../engine/base/bytes.ts";
import type { Answer, CallOptions, FeedStream, Transport } from "../../client/core/ports.ts";
import type { Direct, DirectCaller } from "../../client/core/ports.ts";
import { failed } from "../../client/core/transport/call-failures.ts";
import { GetRequest, type GetResponse } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { PdCall, PdReply, TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import { UNAVAILABLE } from "../../engine/protocol/status.ts";
import { GrpcTransport } from "../../client/node/transport.ts";

/**
 * Each name gets a connection, because a connection's admission queue belongs to one node. The
 * addresses in the catalog do not matter.
 */
const MEMBER = "pd";
const STORE = "store";
/** After this time, or half of the caller's, the usual requests take over and name the problem. */
const LATEST_WITHIN_MS = 1000;

export class GuestTransport implements Transport {
  readonly calls: { made: number; pending: number } = { made: 0, pending: 0 };
  readonly #grpc: GrpcTransport;
  readonly #silence: string;

  /** `silence` names the owner in the message of a call that gets no reply. */
  constructor(dial: () => Socket, silence: string) {
    this.#grpc = new GrpcTransport(undefined, dial);
    this.#silence = silence;
  }

  tikv(_: string, call: TikvCall, options: CallOptions): Promise<Answer<TikvReply>> {
    return this.#follow(this.#grpc.tikv(STORE, call, options), options);
  }

  pd(_: string, call: PdCall, options: CallOptions): Promise<Answer<PdReply>> {
    return this.#follow(this.#grpc.pd(MEMBER, call, options), options);
  }

  /** See `lone-calls.ts`. Concurrent calls take the usual way, through the owner's admission. */
  readonly getLatest = (key: Key, { leftMs, signal }: DirectCaller): Direct<GetResponse> => {
    if (this.calls.pending > 0 || leftMs < 2) return undefined;
    const call = { method: "KvGet", request: GetRequest.make({ key }) } as const;
    const timeoutMs = Math.min(LATEST_WITHIN_MS, leftMs / 2);
    return this.tikv(STORE, call, { timeoutMs, signal }).then((answer) => {
      if (!answer.ok || answer.reply.method !== "KvGet") return undefined;
      const { response } = answer.reply;
      return (response.regionError ?? response.error) === undefined ? response : undefined;
    });
  };

  readonly feed: () => FeedStream = () => this.#grpc.feed(STORE);

  /** Calls in progress end as lost, so that the client repeats them with the next owner. */
  close(): void {
    this.#grpc.close();
  }

  async #follow<Reply>(
    sent: Promise<Answer<Reply>>,
    { signal }: CallOptions,
  ): Promise<Answer<Reply>> {
    this.calls.made += 1;
    this.calls.pending += 1;
    const answer = await sent;
    this.calls.pending -= 1;
    if (answer.ok || answer.reason === "refused") return answer;
    const code = answer.reason === "cancelled" ? UNAVAILABLE : answer.code;
    return failed({ ...answer, code, message: `${this.#silence}: ${answer.message}` }, signal);
  }
}
