/**
 * Times reads and commits as a program in one zone sees them: through the client library with its
 * default options, repeating a call until it succeeds. The probes of a region read a key that holds
 * nothing, and commit a transaction that only locks one. So the workload finds no data of theirs.
 */
import type { Ports } from "../../../client/core/ports.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { EMPTY_KEY, type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import type { Region } from "../../../engine/protocol/gen/metapb.ts";
import { endpointsOf } from "../../kernel/endpoints.ts";
import { failSimulator } from "../../kernel/simulator-error.ts";
import type { World } from "../../kernel/world.ts";
import { join } from "../../workloads/async-client.ts";
import { failureOf } from "../../workloads/library.ts";
import type { CallKind, Phase } from "./downtime.ts";
import { hasFullDisk } from "./groups.ts";
import { Latencies } from "./latencies.ts";
import { Pacer } from "./pacer.ts";

/** A call that has not succeeded yet, or just has. */
export interface Wait {
  readonly kind: CallKind;
  readonly group: number;
  readonly fromUs: number;
  /** Mutable: how much of the wait the probe of timestamps has waited too. */
  timestampUs: number;
}

export interface ProbeListener {
  phase(): Phase;
  onSuccess(wait: Wait): void;
}

type Call = () => Promise<unknown>;

const RETRY_MS = 50;

export class Prober {
  readonly node: number;
  /** Oldest first. */
  readonly waiting: Set<Wait> = new Set();
  readonly latencies: Readonly<Record<CallKind, Latencies>> = {
    read: new Latencies(),
    commit: new Latencies(),
  };
  readonly #world: World;
  readonly #name: string;
  readonly #ports: Ports;
  readonly #cluster: Cluster;
  readonly #txn: TxnClient;
  readonly #raw: RawClient;
  readonly #listener: ProbeListener;
  /** Tells whether a wait is one for PD or for its region. */
  readonly #timestamps: Pacer;
  readonly #probes = new Map<number, { readonly region: Region; readonly pacers: Pacer[] }>();
  #timestampSinceUs = Infinity;
  /** It stays set, because a store notices only later that it has room again. */
  #hasMetFullDisk = false;

  constructor(world: World, name: string, listener: ProbeListener) {
    this.#world = world;
    this.#name = name;
    this.#listener = listener;
    const ports = (this.#ports = join(world, name));
    this.node = world.clients.at(-1)!.node;
    this.#cluster = new Cluster(ports, endpointsOf(world), "transactional");
    this.#txn = new TxnClient(this.#cluster);
    this.#raw = new RawClient(new Cluster(ports, endpointsOf(world), "raw"));
    this.#timestamps = this.#pacer(async () => {
      this.#timestampSinceUs = world.timeUs;
      await this.#untilSuccess(() => this.#txn.timestamp());
      for (const wait of this.waiting) wait.timestampUs = this.#timestampUs(wait);
      this.#timestampSinceUs = Infinity;
    });
  }

  /** Probes exactly these regions from now on. */
  follow(regions: readonly Region[]): void {
    const current = new Map<number, Region>(regions.map((region) => [region.id, region]));
    for (const [group, { region, pacers }] of this.#probes) {
      const { startKey, endKey } = current.get(group) ?? {};
      if (startKey === region.startKey && endKey === region.endKey) continue;
      for (const pacer of pacers) pacer.stop();
      for (const one of Object.values(this.latencies)) one.endPause(group, this.#world.timeUs);
      this.#probes.delete(group);
    }
    for (const [group, region] of current) {
      if (this.#probes.has(group)) continue;
      const { read, commit } = this.#callsIn(region);
      // Only the last call before a pause stands for that pause. A busy program would have found
      // the new leader by then, and would keep its lease from running out.
      const twice = (kind: CallKind, call: Call): Promise<void> =>
        this.#time(kind, group, call).then(() => this.#time(kind, group, call));
      const pacers = [
        this.#pacer(() => twice("read", read)),
        this.#pacer((isFirst) =>
          isFirst ? twice("commit", commit) : this.#time("commit", group, commit),
        ),
      ];
      this.#probes.set(group, { region, pacers });
    }
  }

  /** Probes one region at once. A change in PD, whose group is 0, concerns all. */
  disturb(group: number): void {
    if (group === 0) this.#timestamps.disturb();
    const probes = group === 0 ? this.#probes.values() : [this.#probes.get(group)];
    for (const probe of probes) for (const pacer of probe?.pacers ?? []) pacer.disturb();
  }

  /** Whether most of the wait so far has been one for timestamps. */
  awaitsTimestamps(wait: Wait): boolean {
    return 2 * this.#timestampUs(wait) > this.#world.timeUs - wait.fromUs;
  }

  #timestampUs({ fromUs, timestampUs }: Wait): number {
    return timestampUs + Math.max(0, this.#world.timeUs - Math.max(fromUs, this.#timestampSinceUs));
  }

  /** A region between two borders of raw keys may have no room for a transaction's key. */
  #callsIn({ startKey, endKey }: Region): Record<CallKind, Call> {
    const [txn, raw, { keys }] = [this.#txn, this.#raw, this.#cluster];
    const own = `${keys.userKey(startKey)}\0${this.#name}`;
    const [readKey, lockedKey] = [keyToBytes(own as Key), keyToBytes(`${own}\0` as Key)];
    const rawKey = keyToBytes(`${startKey}\0${this.#name}` as Key);
    const hasRoom = endKey === EMPTY_KEY || keys.regionKey(`${own}\0` as Key) < endKey;
    const write: Call = hasRoom
      ? () => txn.transaction((one) => one.lockKeys([lockedKey]))
      : () => raw.delete(rawKey);
    return {
      read: hasRoom ? () => txn.get(readKey) : () => raw.get(rawKey),
      // A store with a full disk refuses only values. A swap whose comparison fails offers one.
      commit: async () => {
        this.#hasMetFullDisk ||= this.#world.stores.some(hasFullDisk);
        const swap: Call = () => raw.compareAndSwap(rawKey, "absent", "probe");
        await Promise.all(
          [write, ...(this.#hasMetFullDisk ? [swap] : [])].map((call) => this.#untilSuccess(call)),
        );
      },
    };
  }

  async #time(kind: CallKind, group: number, call: Call): Promise<void> {
    const [world, latencies, phase] = [this.#world, this.latencies[kind], this.#listener.phase()];
    const wait = { kind, group, fromUs: world.timeUs, timestampUs: 0 };
    latencies.endPause(group, wait.fromUs);
    this.waiting.add(wait);
    await this.#untilSuccess(call);
    this.waiting.delete(wait);
    if (phase !== "after" || this.#listener.phase() === "after")
      latencies.add(group, phase, wait.fromUs, world.timeUs);
    this.#listener.onSuccess(wait);
  }

  async #untilSuccess(call: Call): Promise<void> {
    while ((await failureOf(call())) !== undefined)
      await this.#ports.clock.sleep(RETRY_MS, undefined);
  }

  #pacer(look: (isFirst: boolean) => Promise<void>): Pacer {
    const world = this.#world;
    return new Pacer(world, (isFirst) =>
      look(isFirst).catch((error: unknown) => failSimulator(world, error)),
    );
  }
}
