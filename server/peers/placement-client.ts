/**
 * gRPC for the engine's `LeaderClient`. Region heartbeats share one stream, on which responses come
 * in the order of the requests. Timestamps use a stream while it is free. Other calls are unary.
 */
import { LeaderClient } from "../../client/core/pd/leader-client.ts";
import type { Answer } from "../../client/core/ports.ts";
import { CANCELLED, failed } from "../../client/core/transport/call-failures.ts";
import type {
  RegionHeartbeatRequest,
  RegionHeartbeatResponse,
} from "../../engine/protocol/gen/pdpb.ts";
import { PD_METHODS } from "../../engine/protocol/services.ts";
import type { PdCall, PdReply } from "../../engine/protocol/services.ts";
import type { PlacementAnswer } from "../../engine/store/types.ts";
import { createGrpcClient } from "../../runtime/grpc/client.ts";
import type { ClientStream, GrpcClient } from "../../runtime/grpc/client.ts";
import type { Method } from "../../runtime/grpc/method.ts";
import { TsoStream } from "../../client/node/tso-stream.ts";
import type { Logger } from "../../runtime/log.ts";
import { clientTls } from "../../runtime/network/tls.ts";
import type { NodeTls } from "../../runtime/network/tls.ts";
import { ConnectionCache } from "../../runtime/grpc/connection-cache.ts";

export interface PlacementClient {
  /** Never rejects. */
  ask(call: PdCall): Promise<PlacementAnswer>;
  close(): void;
}

const UNAVAILABLE: PlacementAnswer = { ok: false, reason: "unavailable" };

/** `endpoints` are some or all of the members' client addresses, as `host:port`. */
export function createPlacementClient(
  endpoints: readonly string[],
  logger: Logger,
  tls: NodeTls | undefined,
): PlacementClient {
  const connections = new ConnectionCache(
    (address) => new MemberConnection(createGrpcClient(address, tls && clientTls(tls))),
  );
  const leader = new LeaderClient(
    {
      nowMs: () => performance.now(),
      after: (ms, run) => void setTimeout(run, ms),
      call(address, call, timeoutMs, done) {
        const { connection, release } = connections.acquire(address);
        void connection.send(call, timeoutMs).finally(release).then(done);
      },
      reconnect: (address) => connections.reconnect(address),
      log: (level, message, fields) => logger.log(level, message, fields),
    },
    endpoints,
  );
  return {
    ask: sharingTimestamps(
      (call) =>
        new Promise((resolve) => {
          leader.call(call, (reply) =>
            resolve(reply === undefined ? UNAVAILABLE : { ok: true, reply }),
          );
        }),
    ),
    close() {
      leader.close();
      connections.close();
    },
  };
}

/**
 * Sends one `Tso` call for all those of a step, such as the `max_ts` syncs of many new leaders. A
 * store needs a timestamp that was drawn after it asked, not a unique one.
 */
export function sharingTimestamps(ask: PlacementClient["ask"]): PlacementClient["ask"] {
  let unsent: Promise<PlacementAnswer> | undefined;
  return (call) => {
    if (call.method !== "Tso" || call.request.count !== 1) return ask(call);
    return (unsent ??= Promise.resolve().then(() => {
      unsent = undefined;
      return ask(call);
    }));
  };
}

class MemberConnection {
  readonly #client: GrpcClient;
  readonly #timestamps: TsoStream;
  #heartbeats: HeartbeatStream | undefined;

  constructor(client: GrpcClient) {
    this.#client = client;
    this.#timestamps = new TsoStream(client);
  }

  async send(call: PdCall, timeoutMs: number): Promise<Answer<PdReply>> {
    if (call.method === "RegionHeartbeat") {
      if (this.#heartbeats?.ended !== false)
        this.#heartbeats = new HeartbeatStream(this.#client, timeoutMs);
      return this.#heartbeats.beat(call.request);
    }
    if (call.method === "Tso" && this.#timestamps.isFree) {
      const answer = await this.#timestamps.send(call.request, timeoutMs);
      return answer.ok ? { ok: true, reply: { method: "Tso", response: answer.reply } } : answer;
    }
    // The table pairs each method with its messages; here the types are erased.
    const method = PD_METHODS[call.method] as unknown as Method;
    const result = await this.#client.unary(method, call.request, { timeoutMs });
    if (!result.ok) return failed(result, undefined);
    return { ok: true, reply: { method: call.method, response: result.response } as PdReply };
  }

  close(): void {
    this.#heartbeats?.cancel();
    this.#timestamps.close();
    this.#client.close();
  }
}

type Answered = (answer: Answer<PdReply>) => void;

/** One stream of heartbeats to one member. */
class HeartbeatStream {
  readonly #stream: ClientStream<RegionHeartbeatRequest>;
  readonly #timeoutMs: number;
  #waiting: Answered[] = [];
  #timer: NodeJS.Timeout | undefined;
  ended = false;

  constructor(client: GrpcClient, timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
    this.#stream = client.stream(PD_METHODS.RegionHeartbeat, {
      message: (response) => this.#answered(response),
      ended: ({ message }) => this.#end(message),
    });
  }

  beat(request: RegionHeartbeatRequest): Promise<Answer<PdReply>> {
    return new Promise((resolve) => {
      if (this.ended) return resolve(CANCELLED);
      this.#waiting.push(resolve);
      this.#timer ??= this.#watch();
      return this.#stream.send(request);
    });
  }

  cancel(): void {
    this.#stream.cancel();
  }

  #answered(response: RegionHeartbeatResponse): void {
    const answer = this.#waiting.shift();
    if (this.#waiting.length > 0) this.#timer?.refresh();
    else {
      clearTimeout(this.#timer);
      this.#timer = undefined;
    }
    answer?.({ ok: true, reply: { method: "RegionHeartbeat", response } });
  }

  /** A member that does not answer pending heartbeats counts as failed. */
  #watch(): NodeJS.Timeout {
    return setTimeout(() => this.cancel(), this.#timeoutMs);
  }

  #end(message: string): void {
    this.ended = true;
    clearTimeout(this.#timer);
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const answer of waiting) answer({ ...CANCELLED, message });
  }
}
