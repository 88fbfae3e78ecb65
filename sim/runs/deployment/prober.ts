/**
 * Times reads, writes and timestamps as an application sees them: through the client library with
 * its default options, repeating a call until it succeeds. The probes of a region get and delete a
 * raw key that holds nothing, so they leave no data or locks for the workload to find.
 */
import { Backoff, TIMEOUT_MS } from "../../../client/core/calls/backoff.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import type { Region } from "../../../engine/protocol/gen/metapb.ts";
import { endpointsOf } from "../../kernel/endpoints.ts";
import { PROBER } from "../../kernel/names.ts";
import { failSimulator } from "../../kernel/simulator-error.ts";
import type { World } from "../../kernel/world.ts";
import { join } from "../../workloads/async-client.ts";
import { failureOf } from "../../workloads/library.ts";
import { hasFullDisk } from "./groups.ts";
import { Pacer } from "./pacer.ts";

/** A call that has not succeeded yet, or just has. */
export interface Wait {
  /** A transaction needs a timestamp, so the wait for one counts for reads and for writes. */
  readonly kind: "read" | "write" | "timestamp";
  /** 0 is the placement driver. */
  readonly group: number;
  readonly fromUs: number;
}

const RETRY_MS = 50;

export class Prober {
  readonly node: number;
  readonly waiting: Set<Wait> = new Set();
  readonly #world: World;
  readonly #ports: Ports;
  readonly #raw: RawClient;
  readonly #onSuccess: (wait: Wait) => void;
  /** By group, the probes and the first key of the region when they were made. */
  readonly #probes = new Map<number, { readonly start?: Key; readonly pacers: Pacer[] }>();
  /** It stays set, because a store notices only later that it has room again. */
  #hasMetFullDisk = false;

  constructor(world: World, onSuccess: (wait: Wait) => void) {
    this.#world = world;
    this.#onSuccess = onSuccess;
    const ports = (this.#ports = join(world, PROBER));
    this.node = world.clients.at(-1)!.node;
    const cluster = new Cluster(ports, endpointsOf(world), "raw");
    this.#raw = new RawClient(cluster);
    const timestamp = (): Promise<unknown> =>
      cluster.placement.timestamp(new Backoff(ports, TIMEOUT_MS, undefined));
    this.#probes.set(0, { pacers: [this.#probe("timestamp", 0, timestamp)] });
  }

  /** Probes exactly these regions from now on. */
  follow(regions: readonly Region[]): void {
    const starts = new Map(regions.map(({ id, startKey }) => [id, startKey]));
    for (const [group, { start, pacers }] of this.#probes) {
      if (starts.get(group) === start) continue;
      for (const pacer of pacers) pacer.stop();
      this.#probes.delete(group);
    }
    for (const [group, start] of starts) {
      if (this.#probes.has(group)) continue;
      const key = keyToBytes(`${start}\0downtime` as Key);
      const pacers = [
        this.#probe("read", group, () => this.#raw.get(key)),
        this.#probe("write", group, () => this.#write(key)),
      ];
      this.#probes.set(group, { start, pacers });
    }
  }

  /** Probes one group at once, or else all. */
  disturb(group?: number): void {
    const probes = group === undefined ? this.#probes.values() : [this.#probes.get(group)];
    for (const probe of probes) for (const pacer of probe?.pacers ?? []) pacer.disturb();
  }

  /**
   * A store with a full disk still deletes. So the probe then offers a value, in a swap whose
   * comparison fails.
   */
  #write(key: Uint8Array): Promise<unknown> {
    this.#hasMetFullDisk ||= this.#world.stores.some(hasFullDisk);
    return this.#hasMetFullDisk
      ? this.#raw.compareAndSwap(key, "absent", "probe")
      : this.#raw.delete(key);
  }

  #probe(kind: Wait["kind"], group: number, call: () => Promise<unknown>): Pacer {
    const world = this.#world;
    const untilSuccess = async (): Promise<void> => {
      const wait = { kind, group, fromUs: world.timeUs };
      this.waiting.add(wait);
      while ((await failureOf(call())) !== undefined)
        await this.#ports.clock.sleep(RETRY_MS, undefined);
      this.waiting.delete(wait);
      this.#onSuccess(wait);
    };
    return new Pacer(world, () =>
      untilSuccess().catch((error: unknown) => failSimulator(world, error)),
    );
  }
}
