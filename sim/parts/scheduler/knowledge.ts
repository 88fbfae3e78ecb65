/** What PD has been told, and what follows from it by the manual, without the scheduler's code. */
import { idKey } from "../../../engine/base/big-endian.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import type { Now } from "../../../engine/base/time.ts";
import * as tree from "../../../engine/base/tree.ts";
import { isJoint, isVoter } from "../../../engine/placement/catalog/peer.ts";
import { NODE_LABEL } from "../../../engine/base/node-labels.ts";
import { loadOf, type RegionInfo } from "../../../engine/placement/catalog/registry.ts";
import type { Leadership } from "../../../engine/placement/leadership.ts";
import { type StorePolicy, storePolicy } from "../../../engine/placement/policy/policy.ts";
import {
  boundariesWithin,
  itemsAt,
  type KeySpan,
} from "../../../engine/placement/policy/range-index.ts";
import { labelsOf } from "../../../engine/placement/policy/region-labels.ts";
import * as rules from "../../../engine/placement/policy/rules.ts";
import type { Settings } from "../../../engine/placement/policy/settings.ts";
import { settingsOf, withReplication } from "../../../engine/placement/schedule/cluster/view.ts";
import {
  type Arrangement,
  arrangementOf,
} from "../../../engine/placement/schedule/operators/operator.ts";
import type { PlacementState } from "../../../engine/placement/state.ts";
import { type Peer, type Store, StoreState } from "../../../engine/protocol/gen/metapb.ts";
import type { StoreStats } from "../../../engine/protocol/gen/pdpb.ts";

export interface KnownStore extends StorePolicy {
  readonly meta: Store;
  readonly stats: StoreStats | undefined;
  readonly zone: string;
  readonly host: string;
  /** Two voters of a region never share one. */
  readonly node: string;
  readonly isUp: boolean;
  /** Neither down nor being removed. */
  readonly stays: boolean;
  /** The free part of its disk. */
  readonly free: number;
}

/** What a learner that a rule wants adds to a score. A voter adds ten times as much. */
export const PLACED = 10_000;

export class Knowledge {
  readonly state: PlacementState;
  readonly leadership: Leadership;
  readonly settings: Settings;
  readonly stores: Map<number, KnownStore> = new Map();
  slowStore: number;
  readonly #wallMs: number;

  constructor({ state, now }: { state: PlacementState; now: Now }) {
    [this.state, this.leadership, this.#wallMs] = [state, state.leadership!, now.wallMs];
    this.settings = settingsOf(state);
    this.slowStore = this.leadership.scheduling.slowStore;
    for (const meta of state.catalog.stores) {
      const { atMs, stats } = idMap.get(this.leadership.lastContact, meta.id) ?? {};
      const silentMs = now.monotonicMs - (atMs ?? this.leadership.sinceMs);
      const stays = meta.state === StoreState.Up && silentMs < this.settings["max-store-down-time"];
      this.stores.set(meta.id, {
        ...storePolicy(state.catalog.policy, meta.id),
        meta,
        stats,
        zone: rules.labelValue(meta.labels, "zone"),
        host: meta.address.split(":")[0]!,
        node: rules.labelValue(meta.labels, NODE_LABEL) || meta.address,
        isUp: stays && silentMs < state.config.storeDisconnectedMs,
        stays,
        free: stats === undefined ? 1 : stats.available / stats.capacity,
      });
    }
  }

  store(id: number): KnownStore {
    return this.stores.get(id)!;
  }

  isSlow(id: number): boolean {
    return this.store(id).node === this.stores.get(this.slowStore)?.node;
  }

  get isOverloaded(): boolean {
    const up = [...this.stores.values()].filter(({ isUp }) => isUp);
    return 2 * up.filter(({ stats }) => stats?.isBusy === true).length >= up.length;
  }

  get hasIdleStore(): boolean {
    return [...this.stores.values()].some(
      ({ isUp, stats }) =>
        isUp && stats?.isBusy === false && (stats.utilizationPercent || 100) < 50,
    );
  }

  /** Why the store should get no leader, or no peer, that it can be spared. */
  refusal(id: number, what: "leader" | "peer"): string | undefined {
    const { isUp, stats, evictLeader, free } = this.store(id);
    if (!isUp || stats?.isStopping === true) return "is not up, or is stopping";
    if (this.isSlow(id)) return "is slow";
    if (stats?.isBusy === true && !this.isOverloaded) return "is busy";
    if (what === "leader") return evictLeader || free === 0 ? "is evicted or full" : undefined;
    const { pendingPeers } = loadOf(this.leadership.registry, id);
    if (pendingPeers > this.settings["max-pending-peer-count"]) return "has many pending peers";
    return free < 1 - this.settings["low-space-ratio"] ? "is low on space" : undefined;
  }

  rulesOf({ region }: RegionInfo): readonly rules.Rule[] {
    return itemsAt(this.state.catalog.policy.rules.index, region.startKey).map((rule) =>
      rules.isDefaultRule(rule) ? withReplication(rule, this.settings) : rule,
    );
  }

  matches(id: number, { constraints }: rules.Rule): boolean {
    return rules.matchesConstraints(this.store(id).meta.labels, constraints);
  }

  /** Whether the peer on that store can last. A voter that is pending on a full store cannot. */
  keeps({ pendingPeers }: RegionInfo, id: number): boolean {
    const { stays, free } = this.store(id);
    return (
      stays && (free > 0 || !pendingPeers.some((peer) => peer.storeId === id && isVoter(peer)))
    );
  }

  /** Scores the best assignment to the rules by its filled places, and then by their distances. */
  score(info: RegionInfo, { voters, learners }: Arrangement = arrangementOf(info)): number {
    const places = this.rulesOf(info).map((rule) => ({ rule, taken: [] as KnownStore[] }));
    const stores = [...voters, ...learners];
    const search = (i: number): number => {
      if (i === stores.length) return 0;
      const [store, votes] = [this.store(stores[i]!), i < voters.length];
      const fitting = places.filter(({ rule }) => (rule.role !== "learner") === votes);
      let best = search(i + 1);
      if (
        !this.keeps(info, stores[i]!) ||
        fitting.some(({ taken }) => taken.some(({ node }) => node === store.node))
      )
        return best;
      for (const { rule, taken } of fitting) {
        if (taken.length === rule.count || !this.matches(stores[i]!, rule)) continue;
        let gain = votes ? 10 * PLACED : PLACED;
        for (const { zone, host } of taken)
          gain +=
            rule.locationLabels.length > 0 && zone !== store.zone ? 100 : +(host !== store.host);
        taken.push(store);
        best = Math.max(best, gain + search(i + 1));
        taken.pop();
      }
      return best;
    };
    return search(0);
  }

  /** Whether `goal` scores higher, as it is or once a voter has become the learner of a rule. */
  improves(info: RegionInfo, goal: Arrangement): boolean {
    const demoted = ({ voters, learners }: Arrangement): readonly number[] =>
      voters.map((id, i) =>
        this.score(info, { voters: voters.toSpliced(i, 1), learners: [...learners, id] }),
      );
    const best = Math.max(this.score(info), ...demoted(arrangementOf(info)));
    return this.score(info, goal) > this.score(info) || Math.max(...demoted(goal)) > best;
  }

  /** Whether it has the peers that its rules ask for, and no others. */
  isComplete(info: RegionInfo): boolean {
    const { voters, learners } = arrangementOf(info);
    const wanted = this.rulesOf(info).reduce((sum, { count }) => sum + count, 0);
    const placed = Math.floor(this.score(info) / PLACED);
    return info.region.peers.length === wanted && placed === 10 * voters.length + learners.length;
  }

  /** Whether a new peer on `store` would be in the zone of another that stays, against the rule. */
  breaksIsolationLevel(info: RegionInfo, store: number, { voters }: Arrangement): boolean {
    const [rule, another] = this.rulesOf(info);
    const others = voters.filter((id) => id !== store && this.keeps(info, id));
    const isShared = others.some((id) => this.store(id).zone === this.store(store).zone);
    return another === undefined && rule!.isolationLevel === "zone" && isShared;
  }

  /** The voters that may be given the leadership. Those of a leader rule come first. */
  leaders(info: RegionInfo, role: rules.RuleRole = "leader"): readonly number[] {
    const able = arrangementOf(info).voters.filter(
      (id) =>
        !lags(info, id) &&
        this.refusal(id, "leader") === undefined &&
        this.rulesOf(info).some((rule) => rule.role === role && this.matches(id, rule)),
    );
    return able.length === 0 && role === "leader" ? this.leaders(info, "voter") : able;
  }

  /** By a label of the region, or by a flashback. */
  isDenied({ region }: RegionInfo, label: "schedule" | "merge_option" = "schedule"): boolean {
    const labels = labelsOf(this.state.catalog.policy.labels, region, this.#wallMs);
    return region.isInFlashback || labels.get(label) === "deny";
  }

  spansBorder(span: KeySpan): boolean {
    const { rules: set, labels } = this.state.catalog.policy;
    return (
      boundariesWithin(set.index, span, 1).length + boundariesWithin(labels.index, span, 1).length >
      0
    );
  }

  /** Whether it is hot, or would be after so many further reports. */
  isHot({ region }: RegionInfo, reports = 0): boolean {
    const flow = tree.get(this.leadership.scheduling.hot.regions, idKey(region.id));
    return (flow?.degree ?? 0) + reports >= 3;
  }

  /** Whether all its peers are healthy, on stores that are up. */
  isMovable(info: RegionInfo): boolean {
    const isWell = ({ storeId }: Peer): boolean => this.store(storeId).isUp && !lags(info, storeId);
    return info.region.peers.every((peer) => isWell(peer) && !isJoint(peer));
  }

  /** Why the merge checker must leave the two alone. */
  mergeRefusal(source: RegionInfo, target: RegionInfo): string | undefined {
    const { settings } = this;
    const isLeft = source.region.startKey < target.region.startKey;
    const [{ region: left }, { region: right }] = isLeft ? [source, target] : [target, source];
    if (left.endKey !== right.startKey) return "they are not adjacent";
    if (!isLeft && settings["enable-one-way-merge"]) return "merges go one way";
    if (source.approximateSize > settings["max-merge-region-size"]) return "the source is large";
    if (source.approximateKeys > settings["max-merge-region-keys"]) return "it has many keys";
    const { regionMaxSize = 0 } = this.stores.get(target.leader?.storeId ?? 0)?.stats ?? {};
    if ((source.approximateSize + target.approximateSize + 2) << 20 > regionMaxSize)
      return "the result would be split";
    if (this.spansBorder({ ...left, endKey: right.endKey })) return "a border divides them";
    const own = source.region.peers.map(({ storeId }) => storeId);
    if (target.region.peers.some(({ storeId: id }) => !own.includes(id) && !this.store(id).free))
      return "a full store would need a snapshot";
    const isFree = (info: RegionInfo): boolean =>
      !this.isHot(info) && !this.isDenied(info) && !this.isDenied(info, "merge_option");
    return [source, target].every((info) => isFree(info) && this.isMovable(info))
      ? undefined
      : "one is hot, denied or unhealthy";
  }
}

/** Whether the region's leader has reported the peer on that store as pending or down. */
export const lags = ({ pendingPeers, downPeers }: RegionInfo, store: number): boolean =>
  pendingPeers.some(({ storeId }) => storeId === store) ||
  downPeers.some(({ peer }) => peer?.storeId === store);
