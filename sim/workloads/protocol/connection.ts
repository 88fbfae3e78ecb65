/**
 * The connection of a protocol-level client. It routes like the client library and records each
 * attempt.
 */
import type { KeyRange } from "../../../engine/base/range.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import type { Answer, Ports, Transport } from "../../../client/core/ports.ts";
import type { GetResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { UNAVAILABLE } from "../../../engine/protocol/status.ts";
import type { StoreAttempt } from "../../checkers/protocol/store-attempt.ts";
import { readClock } from "../../clock/clock.ts";
import type { Call, Client, Machine, Outcome, StoreMachine, World } from "../../kernel/world.ts";
import { beginCall } from "../../kernel/transport.ts";
import { storeAt } from "../async-client.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import { answerOf, endpointsOf } from "../../kernel/endpoints.ts";
import { clientState } from "../../cluster/client-state.ts";
import { firstKeyspace } from "../../cluster/keyspaces.ts";
import type { ClientContext, Counts } from "../definition.ts";
import { rawTimeMs } from "../../../engine/store/timestamps/raw-clock.ts";

const CALL_US = 1_500_000;

/** Where the attempts of a call are recorded. */
interface Recording {
  /** With the keys of the round, which have no keyspace prefix. */
  readonly call: TikvCall;
  readonly attempts: StoreAttempt[];
  readonly bounds: KeyRange;
}

export type ProtocolWorkload =
  "transactions" | "contention" | "features" | "scheduler" | "raw" | "placement";

export interface ProtocolParams extends Counts<"splits"> {
  readonly protocol?: ProtocolWorkload;
  /** The client's keyspace, in a cluster with API version 2. */
  readonly protocolKeyspace?: string;
}

export class Connection {
  readonly world: World;
  readonly node: number;
  readonly name: string;
  readonly cluster: Cluster;
  readonly ports: Ports;
  readonly keyspace: string | undefined;
  /** The map's key is the context of the request. */
  readonly recordings: Map<unknown, Recording> = new Map();
  splitsLeft: number;
  /** Replies of flow control so far. */
  throttled = 0;
  /** Calls with an unknown result so far. */
  lost = 0;
  /** Whether a round has ended early and may have left locks. */
  hasLeftovers = false;
  readonly #hasFaults: boolean;
  /** Pipelined locks that are acknowledged and not applied: reads need not see them yet. */
  readonly #unapplied = new Map<StoreAttempt, StoreMachine>();

  constructor(
    world: World,
    scenario: Pick<ClientContext<ProtocolParams>, "workload" | "faults" | "network">,
    { node, name }: Pick<Client, "node" | "name">,
    ports: Ports,
  ) {
    this.world = world;
    this.node = node;
    this.name = name;
    this.ports = ports;
    this.keyspace = firstKeyspace(world);
    this.splitsLeft = scenario.workload.splits ?? 0;
    this.#hasFaults = scenario.faults.length > 0 || scenario.network !== "calm";
    const space = scenario.workload.protocol === "raw" ? "raw" : "transactional";
    const tikv: Transport["tikv"] = (address, call) => this.#attempt(address, call);
    this.cluster = new Cluster(
      { ...ports, log: undefined, transport: { ...ports.transport, tikv } },
      endpointsOf(world),
      space,
      this.keyspace,
    );
  }

  /** True if nothing delays or drops requests, so that they must succeed in time. */
  get isCalm(): boolean {
    const { phase, trace } = this.world;
    if (this.#hasFaults || phase !== "safety") return false;
    return !trace.lines.some(({ topic }) => topic === "fault");
  }

  /** One call to one server, without retries. */
  call(to: Machine, request: Call["request"]): Promise<Outcome> {
    return new Promise((resolve) => {
      const answered = (outcome: Outcome): void => {
        this.world.needsDrain = true;
        if (isUndetermined(outcome)) this.lost += 1;
        resolve(outcome);
      };
      beginCall(this.world, this.node, to, request, CALL_US, { type: "callback", answered });
    });
  }

  /** The next position in the order of requests and replies. */
  position(): number {
    for (const [attempt, store] of this.#unapplied) {
      if (isRunning(store, attempt.call)) continue;
      attempt.end = clientState(this.world).nextOrder += 1;
      this.#unapplied.delete(attempt);
    }
    return (clientState(this.world).nextOrder += 1);
  }

  async #attempt(address: string, call: TikvCall): Promise<Answer<TikvReply>> {
    const recording = this.recordings.get(contextOf(call));
    this.recordings.delete(contextOf(call));
    const store = storeAt(this.world, address);
    if (store?.kind !== "store")
      return { ok: false, reason: "refused", code: UNAVAILABLE, message: "no such host" };
    if (recording === undefined) return answerOf(await this.call(store, call));
    const { incarnation } = store;
    const rawMs = (): number => rawTimeOf(this.world, store);
    const attempt: StoreAttempt = {
      call: recording.call,
      start: this.position(),
      end: Infinity,
      response: undefined,
      bounds: recording.bounds,
      isRejected: false,
      maxTs: undefined,
      sentMs: rawMs(),
      answeredMs: Infinity,
    };
    recording.attempts.push(attempt);
    const outcome = await this.call(store, call);
    const response =
      outcome.type === "reply" ? this.cluster.keys.response(outcome.reply as TikvReply) : outcome;
    const { regionError } = response as Partial<GetResponse>;
    if (outcome.type === "lost" || regionError?.undeterminedResult !== undefined)
      return answerOf(outcome);
    if (regionError?.serverIsBusy !== undefined) this.throttled += 1;
    attempt.response = response;
    attempt.isRejected = outcome.type === "refused" || regionError !== undefined;
    attempt.end = this.position();
    attempt.answeredMs = rawMs();
    if (store.incarnation === incarnation)
      attempt.maxTs = store.state?.timestamps.concurrency.maxTs;
    if (
      call.method === "KvPessimisticLock" &&
      this.world.knobs.pipelinedLocks &&
      isRunning(store, call)
    ) {
      attempt.end = Number.MAX_SAFE_INTEGER;
      this.#unapplied.set(attempt, store);
    }
    return answerOf(outcome);
  }
}

/** Each attempt has its own, and keeps it when its keys get a prefix. */
export const contextOf = ({ request }: TikvCall): unknown =>
  "context" in request ? request.context : undefined;

const isRunning = ({ state }: StoreMachine, call: TikvCall): boolean =>
  state !== undefined &&
  idMap
    .values(state.scheduler.running)
    .some((running) => contextOf(running.call) === contextOf(call));

/**
 * True if the request may still take effect. PD gives UNAVAILABLE also for what it has proposed.
 */
export function isUndetermined(outcome: Outcome): boolean {
  if (outcome.type !== "reply") return outcome.type === "lost" || outcome.code === UNAVAILABLE;
  return (
    (outcome.reply.response as Partial<GetResponse>).regionError?.undeterminedResult !== undefined
  );
}

/** The time by which raw values expire on `store`. Until it has one, that of another store. */
function rawTimeOf({ stores, timeUs }: World, store: StoreMachine): number {
  const timed = [store, ...stores].find(({ state }) => state?.timestamps.rawClock !== undefined);
  if (timed === undefined) return readClock(store.clock, timeUs).wallMs;
  const { timestamps, config } = timed.state!;
  return rawTimeMs({
    timestamps,
    regionConfig: config.region,
    now: readClock(timed.clock, timeUs),
  });
}
