/**
 * A service in the simulator. Its calls arrive at their own rate, and do not wait for each other.
 */
import type { Key } from "../../../../engine/base/bytes.ts";
import { Ending } from "../../../../client/core/calls/signals.ts";
import { ClientError } from "../../../../client/core/errors.ts";
import type { Ports } from "../../../../client/core/ports.ts";
import { RawClient } from "../../../../client/core/raw/raw-client.ts";
import { Cluster } from "../../../../client/core/routing/cluster.ts";
import { TxnClient } from "../../../../client/core/txn/txn-client.ts";
import { endpointsOf } from "../../../../sim/kernel/endpoints.ts";
import type { Machine, World } from "../../../../sim/kernel/world.ts";
import { inCluster } from "../../store/failover/cluster.ts";
import { CALLS, type Clients } from "./calls.ts";
import { send } from "../../../../sim/workloads/calls.ts";
import { CERTAIN } from "../../../../sim/base/random.ts";
import { drawRequestPath } from "../../../../sim/cluster/service/request-path.ts";
import { reliableClients } from "../../../../sim/cluster/service/server.ts";

export interface Conditions {
  /** A name of `CALLS`. */
  readonly kind: string;
  /** Between the client and each server. */
  readonly roundTripMs: number;
  readonly syncMs: number;
  readonly deadlineBy: "option" | "signal";
  /** The calls are spread over so many regions and clients. Default: 1. */
  readonly regions?: number;
  readonly clients?: number;
  /** Whether calls take the request path, and so pass admission control. */
  readonly hasAdmission?: boolean;
}

export interface Result {
  /** From the first call. */
  readonly startMs: number;
  readonly tookMs: number;
  readonly error: ClientError | undefined;
}

/** The longest time of a call at idle stores. A write may wait for three syncs before its own. */
export function latencyMs({ kind, roundTripMs, syncMs }: Conditions): number {
  const { roundTrips, syncs } = CALLS[kind]!;
  return roundTrips * (roundTripMs + 2) + syncs * 4 * (syncMs + 2);
}

/** Runs `body` with a service whose clients know their routes. */
export const withService = (
  conditions: Conditions,
  body: (service: Service, world: World) => Promise<void>,
): Promise<void> =>
  inCluster(
    JSON.stringify(conditions),
    async (world, ports) => {
      if (conditions.hasAdmission === true) {
        drawRequestPath(world, CERTAIN);
        reliableClients(world).add(world.servers.length);
      }
      // The first region gets its three replicas meanwhile.
      await ports.clock.sleep(8000, undefined);
      const service = new Service(world, ports, conditions);
      await service.prepare();
      const us = conditions.syncMs * 1000;
      for (const { disk } of world.stores)
        disk.become({ ...disk.model, syncUs: { minimumUs: us, meanUs: us } });
      for (const server of world.servers) setRoundTrip(world, server, conditions.roundTripMs);
      await body(service, world);
    },
    { memtableBytes: 64 << 20 },
    600_000_000,
  );

export function setRoundTrip({ network, servers }: World, { node }: Machine, ms: number): void {
  const client = servers.length;
  network.distances[client * network.size + node] = ms * 500;
  network.distances[node * network.size + client] = ms * 500;
}

const prefixOf = (region: number): Key => `r${String(region).padStart(3, "0")}` as Key;

export class Service {
  /** The requests that the client has sent. */
  requests = 0;
  /** The client's requests and timers that have not ended. */
  pending = 0;
  readonly ports: Ports;
  readonly #conditions: Conditions;
  readonly clients: readonly Clients[];
  readonly #admin: Cluster;
  #calls = 0;

  constructor(world: World, ports: Ports, conditions: Conditions) {
    this.ports = ports;
    this.#conditions = conditions;
    const { transport, clock } = ports;
    const counted: Ports = {
      ...ports,
      clock: { ...clock, sleep: (ms, signal) => this.#count(clock.sleep(ms, signal), 0) },
      transport: {
        ...transport,
        pd: (to, call, options) => this.#count(transport.pd(to, call, options), 1),
        tikv: (to, call, options) => this.#count(transport.tikv(to, call, options), 1),
      },
    };
    this.#admin = new Cluster(ports, endpointsOf(world), "transactional");
    this.clients = Array.from({ length: conditions.clients ?? 1 }, () => ({
      raw: new RawClient(new Cluster(counted, endpointsOf(world), "raw")),
      txn: new TxnClient(new Cluster(counted, endpointsOf(world), "transactional")),
    }));
  }

  /** Splits the regions, and lets each client call each of them. */
  async prepare(): Promise<void> {
    const { regions = 1, kind } = this.#conditions;
    const splitKeys = Array.from({ length: regions - 1 }, (_, i) => prefixOf(i + 1));
    if (regions > 1) {
      await send(this.#admin, prefixOf(0), "SplitRegion", { splitKeys });
      // PD spreads the leaders meanwhile, which changes the capacity.
      await this.ports.clock.sleep(20_000, undefined);
    }
    for (const clients of this.clients) {
      const calls = Array.from({ length: Math.max(regions, 20) }, (_, i) =>
        CALLS[kind]!.call(clients, this.#nextId(i % regions), {}),
      );
      await Promise.all(calls);
    }
  }

  /** Makes one call, and returns its error. */
  async call(deadlineMs: number): Promise<ClientError | undefined> {
    const { kind, deadlineBy, regions = 1 } = this.#conditions;
    const below = (count: number): number => Math.floor(this.ports.random.next() * count);
    const signal = deadlineBy === "signal" ? new Ending() : undefined;
    if (signal) void this.ports.clock.sleep(deadlineMs, undefined).then(() => signal.abort());
    const options = signal ? { signal } : { timeoutMs: deadlineMs };
    try {
      await CALLS[kind]!.call(
        this.clients[below(this.clients.length)]!,
        this.#nextId(below(regions)),
        options,
      );
      return undefined;
    } catch (error) {
      if (error instanceof ClientError) return error;
      throw error;
    }
  }

  /** Starts calls at random intervals for `forMs`, and waits for their results. */
  async offer(perSecond: number, forMs: number, deadlineMs: number): Promise<Result[]> {
    const { clock, random } = this.ports;
    const firstMs = clock.nowMs();
    const results: Promise<Result>[] = [];
    while (clock.nowMs() - firstMs < forMs) {
      const nowMs = clock.nowMs();
      const startMs = nowMs - firstMs;
      results.push(
        this.call(deadlineMs).then((error) => ({ startMs, tookMs: clock.nowMs() - nowMs, error })),
      );
      await clock.sleep(((0.5 + random.next()) * 1000) / perSecond, undefined);
    }
    return Promise.all(results);
  }

  /** The calls a second that 24 callers finish, if each waits for its call. */
  async capacity(): Promise<number> {
    const { clock } = this.ports;
    const startMs = clock.nowMs();
    let served = 0;
    const caller = async (): Promise<void> => {
      for (let i = 0; i < 4; i++) if ((await this.call(20_000)) === undefined) served += 1;
    };
    await Promise.all(Array.from({ length: 24 }, caller));
    return (served * 1000) / (clock.nowMs() - startMs);
  }

  #nextId(region: number): string {
    return `${prefixOf(region)}/${this.#calls++}`;
  }

  #count<T>(work: Promise<T>, requests: number): Promise<T> {
    this.requests += requests;
    this.pending += 1;
    void work.then(() => this.pending--);
    return work;
  }
}
