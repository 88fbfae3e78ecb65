/**
 * One process of a user's program: a node of the simulated network with clocks of its own, and with
 * clients, which learn by themselves where regions are.
 */
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { keyOf } from "../../../client/core/bytes.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import type { Answer, Observer, Ports } from "../../../client/core/ports.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import type { PdCall, TikvCall } from "../../../engine/protocol/services.ts";
import { readClock } from "../../clock/clock.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { isGone } from "../../cluster/targets.ts";
import type { Client, Guest, Machine, World } from "../../kernel/world.ts";
import { type Intercept, join, storeAt } from "../../workloads/async-client.ts";
import { callOf } from "../../workloads/calls.ts";
import { callFaults } from "./calls/call-faults.ts";
import { Interceptor } from "./calls/interceptor.ts";
import { observingCalls, reachedIn } from "./calls/outcomes.ts";
import { namingStores } from "./store-names.ts";
import { CLIENT_CREATED, tellEvent, tellLost } from "./story.ts";
import { emit } from "../../kernel/run-state.ts";
import { firstKeyspace } from "../../cluster/keyspaces.ts";
import { endpointsOf, memberAt } from "../../kernel/endpoints.ts";
import type { SimulatedProcess } from "./first-process.ts";

/** The key under which a `SimulatedProcess` has its `Connection`. Users do not see it. */
export const CONNECTION: unique symbol = Symbol("connection");

/** What `connectTxn`, `connectRaw` and `open` make their clients of. */
export interface Connection {
  readonly ports: Ports;
  readonly endpoints: readonly string[];
  /** None with API version 1. */
  readonly keyspaces: readonly string[];
  /** Whether a fault may still crash the process. */
  readonly canCrash: () => boolean;
  readonly hasCrashed: () => boolean;
  /** See `Interceptor.beforeFetch`. */
  readonly beforeFetch: () => Promise<void> | undefined;
}

export interface ConnectedProcess extends SimulatedProcess {
  readonly [CONNECTION]: Connection;
}

/** Where a process runs, one life after another. */
export interface Seat {
  readonly name: string;
  /** Among the clients of the world. */
  readonly place: number;
}

const SPLIT_WITHIN_MS = 20_000;
/** Timed faults may delay the call of an embedded database, as a disk can. They then let it end. */
const QUIET_US = 10_000_000;

/** The process joins the network of `world` for its `life`th life; the first is 1. */
export function processOf(
  world: World,
  seat: Seat,
  life: number,
  guest: Guest,
  observer?: Observer,
): ConnectedProcess {
  const { name, place } = seat;
  const { isEnabled } = callFaults(world);
  const intercept: Intercept = (...given) => interceptor!.send(...given);
  const joined = join(world, name, place, isEnabled ? intercept : undefined);
  const client = world.clients[place] as Client;
  client.guest = guest;
  const interceptor = isEnabled ? new Interceptor(world, client, joined.clock) : undefined;
  const ports = {
    ...portsOf(world, client, joined, interceptor),
    observer: observingCalls(namingStores(world, observer), reachedIn(world), interceptor?.process),
  };
  const endpoints = endpointsOf(world);
  const cluster = new Cluster(ports, endpoints, "transactional", firstKeyspace(world));
  // Not the library's: one retry more or less must not change what the program draws.
  const series = life === 1 ? `program/${name}` : `program/${name}/${life}`;
  const random = seededDraws(world.decisions, series);
  return {
    [CONNECTION]: {
      ports,
      endpoints,
      keyspaces: world.members[0]?.config.keyspaces ?? [],
      canCrash: () => guest.crash !== undefined && reachedIn(world).countsCalls,
      hasCrashed: () => isGone(world, client),
      beforeFetch: () => interceptor?.beforeFetch(),
    },
    name,
    raw: new RawClient(new Cluster(ports, endpoints, "raw", firstKeyspace(world))),
    txn: new TxnClient(cluster),
    keyspace: (keyspace) => ({
      raw: new RawClient(new Cluster(ports, endpoints, "raw", keyspace)),
      txn: new TxnClient(new Cluster(ports, endpoints, "transactional", keyspace)),
    }),
    nowMs: () => readClock(guest.clock, world.timeUs).wallMs,
    monotonicMs: () => readClock(guest.clock, world.timeUs).monotonicMs,
    // Never for no time at all: whoever waits for others in a loop must let time pass.
    sleep(ms) {
      interceptor?.noteSleep();
      return ports.clock.sleep(ms === 0 ? 1 : ms, undefined);
    },
    random: () => random(),
    below: (count) => Math.floor(random() * count),
    // The host replaces this, because the simulator has no files.
    load: () => Promise.reject(new Error("load() works only in simulate()")),
    async split(key) {
      const border = keyOf(key);
      const backoff = new Backoff(ports, SPLIT_WITHIN_MS, undefined);
      const options = { timeoutMs: SPLIT_WITHIN_MS, repeatable: true } as const;
      await cluster.send(backoff, border, options, (context) =>
        callOf("SplitRegion", context, { splitKeys: [border] }),
      );
    },
  };
}

/**
 * The ports of a process that may crash, and whose story is told. Its code lives on in memory that
 * it shares with the rest of the program, which may wake it: then it gets no further than here.
 */
function portsOf(
  world: World,
  client: Client,
  ports: Ports,
  interceptor: Interceptor | undefined,
): Ports {
  const { transport, clock, random, log } = ports;
  const { name } = client;
  const alive = <T>(act: () => Promise<T>): Promise<T> =>
    isGone(world, client) ? new Promise(() => undefined) : act();
  const call = <Reply>(
    to: Machine | undefined,
    request: TikvCall | PdCall,
    ask: () => Promise<Answer<Reply>>,
  ): Promise<Answer<Reply>> =>
    alive(async () => {
      const answer = await ask();
      // An outage has its own lines.
      if (!answer.ok && answer.reason === "lost" && interceptor?.process.isCutOff !== true) {
        tellLost(world, name, to?.name ?? "nobody", request);
        if (callFaults(world).isEmbedded) callFaults(world).quietUntilUs = world.timeUs + QUIET_US;
      }
      return answer;
    });
  return {
    transport: {
      tikv: (address, request, options) =>
        call(storeAt(world, address), request, () => transport.tikv(address, request, options)),
      pd: (endpoint, request, options) =>
        call(memberAt(world, endpoint), request, () => transport.pd(endpoint, request, options)),
      reconnect: transport.reconnect,
      feed: interceptor ? (address) => interceptor.watch(transport.feed!(address)) : transport.feed,
    },
    clock: {
      nowMs: () => clock.nowMs(),
      sleep: (ms, signal) => alive(() => clock.sleep(ms, signal)),
    },
    random,
    instrument: (target, facts) => emit(world, CLIENT_CREATED, name, target, facts),
    log: (event) => {
      if (isGone(world, client)) return;
      log?.(event);
      tellEvent(world, name, event);
    },
  };
}
