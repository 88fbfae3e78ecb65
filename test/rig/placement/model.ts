/**
 * The real placement core, as one member, against modelled stores in virtual time. A modelled
 * region hibernates: it reports once a minute, when it changes, and when the placement driver asks.
 * It obeys every order, and a new peer is pending for as long as a snapshot would take.
 */
import { assert } from "../../../engine/base/assert.ts";
import { EMPTY_KEY, Key } from "../../../engine/base/bytes.ts";
import { buildTag, LATEST_LEVEL } from "../../../engine/base/features.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { TICK_MS, type PlacementConfig } from "../../../engine/placement/index.ts";
import { ConfChangeType } from "../../../engine/protocol/gen/eraftpb.ts";
import { Peer, PeerRole, Region, Store } from "../../../engine/protocol/gen/metapb.ts";
import {
  type ChangePeer,
  RegionHeartbeatRequest,
  type RegionHeartbeatResponse,
  StoreStats,
} from "../../../engine/protocol/gen/pdpb.ts";
import { Member } from "./member.ts";

export interface ModelStore {
  readonly id: number;
  readonly labels: Readonly<Record<string, string>>;
  alive: boolean;
  /** Added to its heartbeats. */
  stats: () => Partial<StoreStats>;
  heartbeatAtMs: number;
}

export interface ModelRegion {
  region: Region;
  leader: Peer;
  term: number;
  pending: readonly Peer[];
  /** MiB. */
  size: number;
}

const STORE_HEARTBEAT_MS = 3000;
const STORE_POLL_MS = 200;
const REGION_HEARTBEAT_TICKS = 60_000 / TICK_MS;
const SNAPSHOT_MIB_PER_SECOND = 100;
const CAPACITY = 2 ** 42;
const NO_PEERS: readonly Peer[] = [];
/** The model's own ids are above any that the placement driver hands out. */
const FIRST_REGION = 100_000_000;
const FIRST_PEER = 200_000_000;

export const borderAt = (position: number): Key =>
  encodeMemcomparable(Key(String(position).padStart(7, "0")));

export class Model {
  readonly member: Member;
  /** Store n is at index n - 1. */
  readonly stores: ModelStore[] = [];
  readonly regions: ModelRegion[] = [];
  readonly counts: Record<"added" | "removed" | "transfers", number> = {
    added: 0,
    removed: 0,
    transfers: 0,
  };
  /** The deferred actions, by tick. */
  readonly #later = new Map<number, (() => void)[]>();
  #nextPeer = FIRST_PEER;

  constructor(config: Partial<PlacementConfig> = {}) {
    this.member = new Member(config);
  }

  addStore(labels: ModelStore["labels"] = {}, host?: string): ModelStore {
    const id = this.stores.length + 1;
    const store = Store.make({
      id,
      address: `${host ?? `store${id}`}:${20_000 + id}`,
      version: "8.5.0",
      gitHash: buildTag(LATEST_LEVEL),
      labels: Object.entries(labels).map(([key, value]) => ({ key, value })),
    });
    const { member } = this;
    if (id === 1) {
      const region = Region.make({
        id: FIRST_REGION,
        regionEpoch: { version: 1, confVer: 1 },
        peers: [this.#newPeer(1)],
      });
      member.send("Bootstrap", { header: member.header, store, region });
    } else {
      member.send("PutStore", { header: member.header, store, evidence: undefined });
    }
    member.flush();
    const added = {
      id,
      labels,
      alive: true,
      stats: () => ({}),
      heartbeatAtMs: member.nowMs + ((id * TICK_MS) % STORE_HEARTBEAT_MS),
    };
    this.stores.push(added);
    return added;
  }

  /** Divides the key space at `borderAt(1)` and so on. The first store of each region leads it. */
  createRegions(
    count: number,
    sizeOf: (i: number) => number,
    storesOf: (i: number) => readonly number[],
  ): void {
    let startKey = EMPTY_KEY;
    for (let i = 0; i < count; i++) {
      const endKey = i + 1 === count ? EMPTY_KEY : borderAt(i + 1);
      const peers = storesOf(i).map((store) => this.#newPeer(store));
      const region = Region.make({
        id: FIRST_REGION + i,
        startKey,
        endKey,
        regionEpoch: { version: 2, confVer: 1 },
        peers,
      });
      this.regions.push({ region, leader: peers[0]!, term: 6, pending: NO_PEERS, size: sizeOf(i) });
      this.#report(this.regions[i]!);
      if (i % 256 === 255 || i + 1 === count) this.member.flush(256);
      startKey = endKey;
    }
  }

  run(ms: number): void {
    for (let ticks = ms / TICK_MS; ticks > 0; ticks--) {
      this.member.tick();
      const tick = this.member.nowMs / TICK_MS;
      for (const action of this.#later.get(tick) ?? []) action();
      this.#later.delete(tick);
      for (const store of this.stores)
        if (store.alive && store.heartbeatAtMs <= this.member.nowMs) this.#heartbeat(store);
      for (
        let i = tick % REGION_HEARTBEAT_TICKS;
        i < this.regions.length;
        i += REGION_HEARTBEAT_TICKS
      )
        this.#report(this.regions[i]!);
      this.member.flush();
    }
  }

  /** Runs until nothing has moved for `quietMs`. Returns how long the moves took. */
  settle(quietMs: number, withinMs: number): number {
    const { counts, member } = this;
    const moves = (): number =>
      counts.added + counts.removed + counts.transfers + this.regions.length;
    const startMs = member.nowMs;
    let lastMoveMs = startMs;
    while (member.nowMs - lastMoveMs < quietMs) {
      const before = moves();
      this.run(1000);
      if (moves() > before) lastMoveMs = member.nowMs;
      assert(lastMoveMs - startMs <= withinMs, "the cluster comes to rest");
    }
    return lastMoveMs - startMs;
  }

  /** Each list has the order of `stores`. */
  loads(): { readonly peers: number[]; readonly leaders: number[]; readonly sizes: number[] } {
    const zeros = (): number[] => this.stores.map(() => 0);
    const loads = { peers: zeros(), leaders: zeros(), sizes: zeros() };
    for (const { region, leader, size } of this.regions) {
      loads.leaders[leader.storeId - 1]! += 1;
      for (const { storeId } of region.peers) {
        loads.peers[storeId - 1]! += 1;
        loads.sizes[storeId - 1]! += size;
      }
    }
    return loads;
  }

  storeOf({ storeId }: Peer): ModelStore {
    return this.stores[storeId - 1]!;
  }

  #newPeer(storeId: number, role: PeerRole = PeerRole.Voter): Peer {
    return Peer.make({ id: this.#nextPeer++, storeId, role });
  }

  #after(ms: number, action: () => void): void {
    const tick = Math.floor((this.member.nowMs + ms) / TICK_MS) + 1;
    const actions = this.#later.get(tick);
    if (actions === undefined) this.#later.set(tick, [action]);
    else actions.push(action);
  }

  #heartbeat(store: ModelStore): void {
    const { member } = this;
    store.heartbeatAtMs = member.nowMs + STORE_HEARTBEAT_MS;
    const stats = StoreStats.make({
      storeId: store.id,
      capacity: CAPACITY,
      available: CAPACITY,
      ...store.stats(),
    });
    member.send(
      "StoreHeartbeat",
      {
        header: member.header,
        recovery: undefined,
        evidence: undefined,
        load: undefined,
        problems: [],
        stats,
      },
      ({ reportRegions }) => {
        if (reportRegions.length > 0) store.heartbeatAtMs = member.nowMs + STORE_POLL_MS;
        for (const id of reportRegions) this.#report(this.regions[id - FIRST_REGION]!);
      },
    );
  }

  #report(model: ModelRegion): void {
    const { region } = model;
    if (!this.storeOf(model.leader).alive) {
      const voters = region.peers.filter(({ role }) => role === PeerRole.Voter);
      const live = voters.filter((peer) => this.storeOf(peer).alive);
      if (live.length * 2 <= voters.length) return;
      model.leader = live[region.id % live.length]!;
      model.term += 1;
    }
    const request = RegionHeartbeatRequest.make({
      header: this.member.header,
      region,
      leader: model.leader,
      term: model.term,
      pendingPeers: model.pending,
      approximateSize: model.size * 2 ** 20,
    });
    this.member.send("RegionHeartbeat", request, (response) => {
      if (model.region === region && model.term === request.term) this.#obey(model, response);
    });
  }

  #obey(
    model: ModelRegion,
    { transferLeader, changePeer, changePeerV2, splitRegion }: RegionHeartbeatResponse,
  ): void {
    if (transferLeader?.peer !== undefined) {
      if (!this.storeOf(transferLeader.peer).alive) return;
      model.leader = transferLeader.peer;
      model.term += 1;
      this.counts.transfers += 1;
    } else if (changePeer !== undefined) this.#change(model, changePeer);
    else if (changePeerV2 !== undefined) this.#changeJointly(model, changePeerV2.changes);
    else if (splitRegion !== undefined) this.#split(model, splitRegion.keys);
    else return;
    this.#after(0, () => this.#report(model));
  }

  /** An only voter hands its leadership to the one that replaces it. */
  #changeJointly(model: ModelRegion, changes: readonly ChangePeer[]): void {
    const isOnlyVoter =
      model.region.peers.filter(({ role }) => role === PeerRole.Voter).length === 1;
    const promoted = changes.find(({ changeType }) => changeType === ConfChangeType.AddNode);
    if (isOnlyVoter && promoted?.peer && changes.some(({ peer }) => peer?.id === model.leader.id)) {
      this.#change(model, promoted);
      model.leader = promoted.peer;
      model.term += 1;
      changes = changes.filter((change) => change !== promoted);
    }
    for (const change of changes) this.#change(model, change);
  }

  #change(model: ModelRegion, { peer, changeType }: ChangePeer): void {
    assert(
      peer !== undefined && peer.id !== model.leader.id,
      "the leader is not removed or demoted",
    );
    assert(
      changeType !== ConfChangeType.AddNode || !model.pending.some(({ id }) => id === peer.id),
      "a pending learner is not promoted",
    );
    const peers = model.region.peers.filter(({ id }) => id !== peer.id);
    const caughtUp = (): void => {
      model.pending = model.pending.filter(({ id }) => id !== peer.id);
    };
    if (peers.length === model.region.peers.length) {
      assert(
        peers.every(({ storeId }) => storeId !== peer.storeId),
        "a store has one peer of a region",
      );
      this.counts.added += 1;
      model.pending = [...model.pending, peer];
      this.#after((1000 * model.size) / SNAPSHOT_MIB_PER_SECOND, () => {
        if (this.storeOf(peer).alive) caughtUp();
        this.#report(model);
      });
    }
    const isRemoval = changeType === ConfChangeType.RemoveNode;
    if (isRemoval) {
      this.counts.removed += 1;
      caughtUp();
    }
    const { id, startKey, endKey, regionEpoch: epoch } = model.region;
    const regionEpoch = { version: epoch!.version, confVer: epoch!.confVer + 1 };
    model.region = Region.make({
      id,
      startKey,
      endKey,
      regionEpoch,
      peers: isRemoval ? peers.slice() : peers.concat(peer),
    });
  }

  #split(model: ModelRegion, keys: readonly Key[]): void {
    const { version, confVer } = model.region.regionEpoch!;
    const regionEpoch = { version: version + keys.length, confVer };
    model.size = Math.ceil(model.size / (keys.length + 1));
    for (const key of keys) {
      const peers = model.region.peers.map(({ storeId, role }) => this.#newPeer(storeId, role));
      const region = {
        ...model.region,
        id: FIRST_REGION + this.regions.length,
        endKey: key,
        regionEpoch,
        peers,
      };
      const left = {
        ...model,
        region,
        pending: NO_PEERS,
        leader: peers.find(({ storeId }) => storeId === model.leader.storeId)!,
      };
      this.regions.push(left);
      this.#after(TICK_MS, () => this.#report(left));
      model.region = { ...model.region, startKey: key, regionEpoch };
    }
  }
}
