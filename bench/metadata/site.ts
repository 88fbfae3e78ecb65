/** Real placement members with mock stores, which register and send heartbeats as real ones do. */
import { setTimeout as sleep } from "node:timers/promises";
import { EMPTY_KEY } from "../../engine/base/bytes.ts";
import { buildTag, LATEST_LEVEL } from "../../engine/base/features.ts";
import { Backoff } from "../../client/core/calls/backoff.ts";
import { callPd } from "../../client/core/pd/calls.ts";
import { Cluster } from "../../client/core/routing/cluster.ts";
import { Store } from "../../engine/protocol/gen/metapb.ts";
import * as pdpb from "../../engine/protocol/gen/pdpb.ts";
import { chance, GrpcTransport, MonotonicClock } from "../../client/node/transport.ts";
import { createGrpcClient } from "../../runtime/grpc/client.ts";
import type { Node } from "../cluster/node.ts";
import { MockRegions } from "./heartbeats.ts";
import { indexOf, regionAt, STORES } from "./layout.ts";
import { type MockLoad, type MockStore, startMockStore } from "./mock-store.ts";

export const WITHIN_MS = 1_800_000;
const STORE_HEARTBEAT_MS = 5000;
const REPORTS_PER_STREAM = 500;

export class Site {
  /** The last member joins the others. */
  readonly members: readonly Node[];
  readonly cli: string;
  readonly regions: MockRegions;
  readonly stores: Map<number, MockStore> = new Map();
  readonly load: MockLoad = { delayMs: 0, scans: 0, mostScans: 0, subscriptions: 0, feeds: [] };
  readonly cluster: Cluster;
  readonly #closed = new AbortController();
  readonly #transport = new GrpcTransport();
  readonly #clock = new MonotonicClock();

  constructor(members: readonly Node[], cli: string, regions: number) {
    this.members = members;
    this.cli = cli;
    this.regions = new MockRegions(regions);
    this.cluster = this.connect();
  }

  /** Returns a client with an empty region cache. */
  connect(): Cluster {
    const [transport, clock, closed] = [this.#transport, this.#clock, this.#closed.signal];
    const endpoints = this.members.filter((_, i) => i < 3).map(({ address }) => address);
    const ports = { transport, clock, closed, random: chance, log: undefined };
    return new Cluster(ports, endpoints, "transactional");
  }

  backoff(): Backoff {
    return new Backoff(this.cluster.ports, WITHIN_MS, undefined);
  }

  async leader(): Promise<Node> {
    const address = await this.cluster.placement.findLeader(this.backoff());
    return this.members.find((member) => address.endsWith(member.address))!;
  }

  async start(): Promise<void> {
    const { cluster } = this;
    await Promise.all(this.members.slice(0, -1).map((member) => member.start(this.cli)));
    for (let id = 1; id <= STORES; id++) {
      const mock = await startMockStore(this.load);
      this.stores.set(id, mock);
      const gitHash = buildTag(LATEST_LEVEL);
      const store = Store.make({ id, address: mock.address, version: "8.5.0", gitHash });
      if (id === 1) await this.#bootstrap(store);
      await callPd(cluster, this.backoff(), "PutStore", (header) =>
        pdpb.PutStoreRequest.make({ header, store }),
      );
    }
    for (const id of this.stores.keys()) {
      const delayMs = (STORE_HEARTBEAT_MS * id) / STORES;
      void this.#repeat(delayMs, STORE_HEARTBEAT_MS, () => this.#storeHeartbeat(id));
    }
    void this.#repeat(0, 50, () => {
      const indexes = [...this.regions.unreported];
      this.regions.unreported.clear();
      return this.report(indexes);
    });
  }

  async close(): Promise<void> {
    this.#closed.abort();
    this.#transport.close();
    this.#clock.close();
    await Promise.all(this.members.map((member) => member.kill()));
    await Promise.all([...this.stores.values()].map((store) => store.close()));
  }

  allRegions(): number[] {
    return Array.from({ length: this.regions.count }, (_, index) => index);
  }

  /** Sends a heartbeat of each of these regions, as fast as the leader takes them. */
  async report(indexes: readonly number[]): Promise<void> {
    for (let at = 0; at < indexes.length;) {
      const clusterId = await this.cluster.placement.clusterId(this.backoff());
      const client = createGrpcClient((await this.leader()).address, undefined);
      for (; at < indexes.length; at += REPORTS_PER_STREAM) {
        const batch = indexes.slice(at, at + REPORTS_PER_STREAM);
        if (!(await this.regions.report(client, clusterId, batch))) break;
      }
      client.close();
      if (at < indexes.length) await sleep(200);
    }
  }

  async #bootstrap(store: Store): Promise<void> {
    const first = regionAt(0, this.regions.count);
    const regionEpoch = { confVer: 1, version: 1 };
    const region = { ...first, endKey: EMPTY_KEY, regionEpoch, peers: first.peers.slice(0, 1) };
    await callPd(this.cluster, this.backoff(), "Bootstrap", (header) =>
      pdpb.BootstrapRequest.make({ header, store, region }),
    );
  }

  async #storeHeartbeat(storeId: number): Promise<void> {
    if (storeId === this.regions.lostStore) return;
    const regionCount = Math.round((3 * this.regions.count) / STORES);
    const space = { capacity: 4e12, available: 2e12, usedSize: 2e12 };
    const stats = pdpb.StoreStats.make({ storeId, regionCount, ...space });
    const reply = await callPd(this.cluster, this.backoff(), "StoreHeartbeat", (header) =>
      pdpb.StoreHeartbeatRequest.make({ header, stats }),
    );
    for (const id of reply.reportRegions) this.regions.unreported.add(indexOf(id));
  }

  async #repeat(firstMs: number, everyMs: number, work: () => Promise<void>): Promise<void> {
    const { signal } = this.#closed;
    try {
      for (let ms = firstMs; !signal.aborted; ms = everyMs) {
        await this.#clock.sleep(ms, undefined);
        await work();
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }
}
