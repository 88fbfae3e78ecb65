/**
 * gRPC for the engine's `LeaderClient`. Region heartbeats share one stream, on which responses come
 * in the order of the requests. Timestamps use a stream while it is free. Other calls are unary.
 */
import { LeaderClient } from "../../engine/client/pd/leader-client.ts";
import type { Answer } from "../../engine/client/ports.ts";
import { CANCELLED, failed } from "../../engine/client/transport/call-failures.ts";
import type {
  RegionHeartbeatRequest,
  RegionHeartbeatResponse,
} from "../../engine/protocol/gen/pdpb.ts";
import { PD_METHODS } from "../../engine/protocol/services.ts";
import type { PdCall, PdReply } from "../../engine/protocol/services.ts";
import type { PlacementAnswer } from "../../engine/store/types.ts";
import { createGrpcClient } from "../grpc/client.ts";
import type { ClientStream, GrpcClient } from "../grpc/client.ts";
import type { Method } from "../grpc/method.ts";
import { TsoStream } from "../grpc/tso-stream.ts";
import type { Logger } from "../log.ts";
import { clientTls } from "../network/tls.ts";
import type { NodeTls } from "../network/tls.ts";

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
  const clients = new Map<string, GrpcClient>();
  const timestamps = new Map<string, TsoStream>();
  let heartbeats: HeartbeatStream | undefined;
  const send = async (
    address: string,
    call: PdCall,
    timeoutMs: number,
  ): Promise<Answer<PdReply>> => {
    const client = clients.get(address) ?? createGrpcClient(address, tls && clientTls(tls));
    clients.set(address, client);
    if (call.method === "RegionHeartbeat") {
      if (heartbeats?.address !== address || heartbeats.ended) {
        heartbeats?.cancel();
        heartbeats = new HeartbeatStream(address, client, timeoutMs);
      }
      return heartbeats.beat(call.request);
    }
    if (call.method === "Tso" && timestamps.get(address)?.isFree !== false) {
      const stream = timestamps.get(address) ?? new TsoStream(client);
      timestamps.set(address, stream);
      const answer = await stream.send(call.request, timeoutMs);
      return answer.ok ? { ok: true, reply: { method: "Tso", response: answer.reply } } : answer;
    }
    // The table pairs each method with its messages; here the types are erased.
    const method = PD_METHODS[call.method] as unknown as Method;
    const result = await client.unary(method, call.request, { timeoutMs });
    if (!result.ok) return failed(result, undefined);
    return { ok: true, reply: { method: call.method, response: result.response } as PdReply };
  };
  const leader = new LeaderClient(
    {
      nowMs: () => performance.now(),
      after: (ms, run) => void setTimeout(run, ms),
      call: (address, call, timeoutMs, done) => void send(address, call, timeoutMs).then(done),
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
      heartbeats?.cancel();
      for (const stream of timestamps.values()) stream.close();
      for (const client of clients.values()) client.close();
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

type Answered = (answer: Answer<PdReply>) => void;

/** One stream of heartbeats to one member. */
class HeartbeatStream {
  readonly address: string;
  readonly #stream: ClientStream<RegionHeartbeatRequest>;
  readonly #timeoutMs: number;
  #waiting: Answered[] = [];
  #timer: NodeJS.Timeout | undefined;
  ended = false;

  constructor(address: string, client: GrpcClient, timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
    this.address = address;
    this.#stream = client.stream(PD_METHODS.RegionHeartbeat, {
      message: (response) => this.#answered(response),
      ended: () => this.#end(),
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
    this.#end();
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

  #end(): void {
    this.ended = true;
    clearTimeout(this.#timer);
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const answer of waiting) answer(CANCELLED);
  }
}
