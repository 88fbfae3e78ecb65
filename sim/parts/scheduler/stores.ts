/** Models of stores and regions. They send heartbeats, and obey or lose the orders of PD. */
import { EMPTY_KEY, Key } from "../../../engine/base/bytes.ts";
import { buildTag, LATEST_LEVEL } from "../../../engine/base/features.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { nodeLabels } from "../../../engine/base/node-labels.ts";
import { isJoint, isLearner, isVoter } from "../../../engine/placement/catalog/peer.ts";
import { confVerOf, versionOf } from "../../../engine/placement/catalog/registry.ts";
import { Peer, PeerRole, Region, Store } from "../../../engine/protocol/gen/metapb.ts";
import * as pdpb from "../../../engine/protocol/gen/pdpb.ts";
import { areMergeable } from "../../../engine/region/merge-state.ts";
import { below, chance, pick, type QuickRandom, quickRandom } from "../../base/random.ts";
import { partSetting } from "../part.ts";
import type { Member } from "./member.ts";
import { checkOrder, peersAfter } from "./safety.ts";

export interface ModelStore {
  readonly id: number;
  readonly zone: string;
  /** Infinite while it runs. */
  downSinceMs: number;
  reportMs: number;
  stats: pdpb.StoreStats;
}

export interface ModelRegion {
  meta: Region;
  /** A store. */
  leader: number;
  term: number;
  mib: number;
  /** Requests a second. */
  load: { readonly get: number; readonly put: number };
  /** The MiB that each pending peer still needs, by store. */
  snapshots: Map<number, number>;
  /** The target of a prepared merge. */
  target?: Region | undefined;
  reportMs: number;
  /** PD repeats an order, and does not judge it again. */
  lastOrder?: string;
}

export const ROUND_MS = 250;
/** Keys are the numbers below this. */
export const KEYS = 1_000_000;
const MAX_MIB = 144;
const PEER_DOWN_MS = 4000;
const { Voter, Learner, IncomingVoter, DemotingVoter } = PeerRole;

export const keyAt = (n: number): Key =>
  n % KEYS === 0 ? EMPTY_KEY : encodeMemcomparable(Key(String(n).padStart(7, "0")));

export class Stores {
  /** Store n is at index n - 1. */
  readonly all: ModelStore[] = [];
  readonly regions: Map<number, ModelRegion> = new Map();
  readonly random: QuickRandom = quickRandom();
  /** The chance that an order from PD is lost, in millionths. */
  loss: number = 0;
  readonly #member: Member;
  readonly #hosts: string;
  readonly #maxSnapshots: number;
  /** Above the ids that PD hands out. */
  #nextId = 1e8;
  #nowMs = 0;

  constructor(member: Member) {
    this.#member = member;
    this.#hosts = partSetting<string>(member.world, "hosts", "single", ["shared", "nodes"]);
    this.#maxSnapshots = partSetting(member.world, "snapshots", 32, [2, 8]);
  }

  /** Starts the one or two stores of a new host. */
  addHost(zone: string, capacity: number): void {
    const host = `host${this.all.length + 1}`;
    for (const index of this.#hosts === "single" ? [0] : [0, 1]) {
      const [id, address, gitHash] = [
        this.all.length + 1,
        `${host}:${index}`,
        buildTag(LATEST_LEVEL),
      ];
      const node = this.#hosts === "nodes" ? nodeLabels(`${host}:0`, index) : [];
      const labels = [{ key: "zone", value: zone }, ...node];
      const store = Store.make({ id, address, version: "8.5.0", gitHash, labels });
      const region = Region.make({ id: this.#nextId++, peers: [this.#newPeer(id)] });
      this.#member.call(id === 1 ? "Bootstrap" : "PutStore", { store, region });
      const limits = { regionMaxSize: MAX_MIB << 20, regionMaxKeys: 1e6 };
      const stats = pdpb.StoreStats.make({ storeId: id, capacity, available: capacity, ...limits });
      this.all.push({ id, zone, downSinceMs: Infinity, reportMs: 0, stats });
    }
  }

  addRegion(
    fields: Partial<Region>,
    on: readonly Partial<Peer>[],
    leader: number,
    mib: number,
  ): void {
    const peers = on.map(({ storeId, role }) => this.#newPeer(storeId!, role));
    const meta = Region.make({ ...fields, id: this.#nextId++, peers });
    const idle = { load: { get: 0, put: 0 }, snapshots: new Map<number, number>(), reportMs: 0 };
    this.regions.set(meta.id, { meta, leader, term: 6, mib, ...idle });
  }

  isUp(store: number): boolean {
    return this.all[store - 1]!.downSinceMs === Infinity;
  }

  /** A joint configuration needs a quorum in both halves. */
  hasQuorum({ meta }: ModelRegion, counts = (store: number): boolean => this.isUp(store)): boolean {
    return [IncomingVoter, DemotingVoter].every((role) => {
      const voters = meta.peers.filter((peer) => isVoter(peer) || peer.role === role);
      return 2 * voters.filter(({ storeId }) => counts(storeId)).length > voters.length;
    });
  }

  /** By default any voter that can lead. */
  elect(region: ModelRegion, wanted?: number): void {
    const able = region.meta.peers
      .filter((peer) => !isLearner(peer) && (wanted ?? peer.storeId) === peer.storeId)
      .filter(({ storeId }) => this.isUp(storeId) && !region.snapshots.has(storeId));
    if (able.length === 0) return;
    region.leader = pick(this.random, able).storeId;
    region.term += 1;
    region.reportMs = 0;
  }

  round(): void {
    this.#nowMs = this.#member.now.monotonicMs;
    for (const store of this.all)
      if (this.isUp(store.id) && store.reportMs <= this.#nowMs) this.#reportStore(store);
    const [sending, receiving] = [this.all.map(() => 0), this.all.map(() => 0)];
    for (const region of this.regions.values()) {
      const { leader, snapshots } = region;
      for (const [to, left] of snapshots) {
        const { available, slowScore } = this.all[to - 1]!.stats;
        if (!this.isUp(leader) || !this.isUp(to) || available === 0) continue;
        if (Math.max(sending[leader - 1]!, receiving[to - 1]!) === this.#maxSnapshots) continue;
        sending[leader - 1]! += 1;
        receiving[to - 1]! += 1;
        snapshots.set(to, left - (slowScore > 1 ? 5 : 25));
        if (left <= 0 && snapshots.delete(to)) region.reportMs = 0;
      }
      if (region.reportMs > this.#nowMs) continue;
      const isWell = region.meta.peers.every((peer) => isVoter(peer) && this.isUp(peer.storeId));
      region.reportMs = this.#nowMs + (isWell ? 30_000 : 2000) + below(this.random, 4000);
      if (!this.hasQuorum(region)) continue;
      const isLed = region.meta.peers.some((peer) => peer.storeId === leader && !isLearner(peer));
      if (isLed && this.isUp(leader)) this.#report(region);
      else this.elect(region);
    }
  }

  #reportStore(store: ModelStore): void {
    const peerStats = [];
    for (const { meta, leader, load } of this.regions.values()) {
      if (leader === store.id && load.get + load.put > 0)
        peerStats.push(
          pdpb.PeerStat.make({ regionId: meta.id, queryStats: pdpb.QueryStats.make(load) }),
        );
    }
    const stats = { ...store.stats, peerStats, interval: { startTimestamp: 0, endTimestamp: 1 } };
    const answer = this.#member.call("StoreHeartbeat", { stats, problems: [] });
    store.reportMs = this.#nowMs + (answer.reportRegions.length > 0 ? 0 : 1400);
    for (const region of this.regions.values()) {
      const isAsked = answer.requireDetailedReport || answer.reportRegions.includes(region.meta.id);
      if (region.leader === store.id && isAsked) region.reportMs = 0;
    }
  }

  #report(region: ModelRegion): void {
    const { meta, term, mib, target } = region;
    const silent = meta.peers.filter(
      ({ storeId }) => this.all[storeId - 1]!.downSinceMs + PEER_DOWN_MS < this.#nowMs,
    );
    const request = pdpb.RegionHeartbeatRequest.make({
      region: meta,
      leader: meta.peers.find(({ storeId }) => storeId === region.leader),
      term,
      pendingPeers: meta.peers.filter(({ storeId }) => region.snapshots.has(storeId)),
      downPeers: silent.map((peer) => pdpb.PeerStats.make({ peer })),
      approximateSize: mib << 20,
      approximateKeys: mib * 1000,
    });
    const orders = this.#member.call("RegionHeartbeat", request);
    const { transferLeader, changePeer, changePeerV2, splitRegion, merge } = orders;
    const order = transferLeader ?? changePeer ?? changePeerV2 ?? splitRegion ?? merge;
    const text =
      order === undefined ? "" : JSON.stringify([merge?.target?.id ?? order, meta.regionEpoch]);
    if (text !== "" && text !== region.lastOrder) checkOrder(this.#member, meta.id, orders);
    region.lastOrder = text;
    if (meta.peers.some(isJoint)) this.#leaveJoint(region);
    else if (target !== undefined) this.#finishMerge(region, target);
    else if (mib > MAX_MIB) this.#split(region, []);
    else if (order === undefined || chance(this.random, this.loss)) return;
    else if (transferLeader !== undefined) this.elect(region, transferLeader.peer!.storeId);
    else if (splitRegion !== undefined) this.#split(region, splitRegion.keys);
    else if (merge === undefined) this.#changePeers(region, peersAfter(meta, orders));
    else if (areMergeable(meta, merge.target!)) {
      region.target = merge.target;
      this.#change(region, {}, 1);
    }
  }

  #newPeer(storeId: number, role: PeerRole = Voter): Peer {
    return Peer.make({ id: this.#nextId++, storeId, role });
  }

  #change(region: ModelRegion, fields: Partial<Region>, versions: number): void {
    const version = versionOf(region.meta) + versions;
    const confVer = confVerOf(region.meta) + Number(versions === 0);
    region.meta = { ...region.meta, ...fields, regionEpoch: { version, confVer } };
    region.reportMs = 0;
  }

  #changePeers(region: ModelRegion, wanted: readonly Peer[]): void {
    const old = new Map(region.meta.peers.map(({ storeId, role }) => [storeId, role]));
    const changed = wanted.filter(({ storeId, role }) => (old.get(storeId) ?? role) !== role);
    const peers = wanted.map((peer) => {
      if (!old.delete(peer.storeId)) region.snapshots.set(peer.storeId, region.mib);
      const role = isVoter(peer) ? IncomingVoter : DemotingVoter;
      return changed.length > 1 && changed.includes(peer) ? { ...peer, role } : peer;
    });
    for (const removed of old.keys()) region.snapshots.delete(removed);
    this.#change(region, { peers }, 0);
  }

  #leaveJoint(region: ModelRegion): void {
    const roleOf = ({ role }: Peer): PeerRole =>
      role === Voter || role === IncomingVoter ? Voter : Learner;
    const peers = region.meta.peers.map((peer) => ({ ...peer, role: roleOf(peer) }));
    this.#change(region, { peers }, 0);
  }

  /** Without keys, in half. */
  #split(region: ModelRegion, given: readonly Key[]): void {
    const { startKey: start, endKey: end, peers, isInFlashback } = region.meta;
    const middle = (Number(start.slice(0, 7)) + (Number(end.slice(0, 7)) || KEYS)) >> 1;
    const keys = (given.length > 0 ? given : [keyAt(middle)]).filter((key) => key > start);
    if (isInFlashback || keys.length === 0) return;
    region.mib = Math.ceil(region.mib / (keys.length + 1));
    this.#change(region, { startKey: keys.at(-1)! }, keys.length);
    for (const [i, endKey] of keys.entries()) {
      const fields = { ...region.meta, startKey: keys[i - 1] ?? start, endKey };
      this.addRegion(fields, peers, region.leader, region.mib);
    }
  }

  /** Waits for every peer. It is rolled back if the target has changed. */
  #finishMerge(source: ModelRegion, { id, regionEpoch }: Region): void {
    const target = this.regions.get(id);
    if (target === undefined || target.meta.regionEpoch !== regionEpoch) {
      source.target = undefined;
      return this.#change(source, {}, 1);
    }
    const { startKey, endKey, peers } = source.meta;
    if (!peers.every(({ storeId }) => this.isUp(storeId))) return;
    const range = startKey < target.meta.startKey ? { startKey } : { endKey };
    this.#change(target, range, Math.max(versionOf(source.meta) - versionOf(target.meta), 0) + 1);
    target.mib += source.mib;
    this.regions.delete(source.meta.id);
  }
}
