/** What happens to the stores of the part `scheduler`, and what its administrator does. */
import { Key } from "../engine/base/bytes.ts";
import type { OperatorRequest } from "../engine/placement/admin-types.ts";
import type { PlacementConfig } from "../engine/placement/config.ts";
import { DEFAULT_SCHEDULERS, type PolicyChange } from "../engine/placement/policy/policy.ts";
import {
  bundleEdits,
  DEFAULT_RULE,
  type Rule,
  type RuleRole,
} from "../engine/placement/policy/rules.ts";
import type { Settings } from "../engine/placement/policy/settings.ts";
import { StoreState } from "../engine/protocol/gen/metapb.ts";
import type { StoreStats } from "../engine/protocol/gen/pdpb.ts";
import { below, pick, type Random, sample } from "../sim/base/random.ts";
import type { Member } from "../sim/parts/scheduler/member.ts";
import { type Action, type SchedulerEvents, ZONES } from "../sim/parts/scheduler/scheduler.ts";
import {
  keyAt,
  KEYS,
  type ModelRegion,
  type ModelStore,
  type Stores,
} from "../sim/parts/scheduler/stores.ts";
import { SAMPLES } from "./scheduler-samples.ts";

const CAPACITY = 2 ** 40;
const MAX_STORES = 16;
const MAX_HOT_REGIONS = 12;

const config = (random: Random): Partial<PlacementConfig> => ({
  locationLabels: pick(random, [["zone"], ["zone"], []]),
  storeDisconnectedMs: 4000,
  storeDownMs: pick(random, [6000, 20_000]),
  operatorMs: pick(random, [12_000, 30_000]),
  windowMs: 10_000,
  idBatch: pick(random, [20, 1000]),
  schedule: {
    "default-add-peer-limit": pick(random, [120, 1200]),
    "default-remove-peer-limit": pick(random, [120, 1200]),
    "patrol-region-interval": pick(random, [10, 2000, 2000]),
    "max-snapshot-count": pick(random, [3, 64]),
    "max-pending-peer-count": pick(random, [3, 64]),
    "leader-schedule-limit": pick(random, [4, 16]),
    "region-schedule-limit": pick(random, [12, 2048]),
    "replica-schedule-limit": pick(random, [12, 64]),
    "hot-region-schedule-limit": pick(random, [1, 4]),
    "leader-schedule-policy": pick(random, ["count", "count", "size"]),
    "max-merge-region-size": pick(random, [10, 20]),
    "max-merge-region-keys": pick(random, [10_000, 540_000]),
    "split-merge-interval": pick(random, [0, 10_000]),
    "enable-one-way-merge": below(random, 4) === 0,
  },
});

const rule = (role: RuleRole, count: number, zones: readonly string[] = ZONES): Rule => ({
  ...DEFAULT_RULE,
  group: "table",
  id: role,
  role,
  count,
  constraints: [{ key: "zone", op: "in", values: zones }],
  locationLabels: ["zone"],
});

/** Each replaces the default rule in a range. Two hosts in each zone can satisfy them. */
const RULES: readonly (readonly Rule[])[] = [
  [],
  [rule("voter", 3, ["a", "b"])],
  [rule("voter", 3), rule("learner", 1, ["c"])],
  [rule("voter", 2, ["a", "b"]), rule("follower", 1, ["c"])],
  [rule("leader", 1, ["a"]), rule("voter", 2, ["b", "c"]), rule("learner", 1, ["a"])],
  [rule("leader", 1, ["a"]), rule("voter", 2)],
];

const REPLICATION: readonly Partial<Settings>[] = [
  ...[1, 3, 3, 5].map((count) => ({ "max-replicas": count, "isolation-level": "" })),
  { "max-replicas": 3, "location-labels": ["zone"], "isolation-level": "zone" },
];

/** The switches, with the values that let scheduling work. */
const SWITCHES = {
  "halt-scheduling": false,
  "enable-make-up-replica": true,
  "enable-remove-down-replica": true,
  "enable-replace-offline-replica": true,
  "enable-remove-extra-replica": true,
  "enable-location-replacement": true,
};

const change = (member: Member, ...changes: readonly PolicyChange[]): string =>
  member.order({ type: "change_policy", changes });

const policy =
  (draw: (random: Random, store: number, member: Member) => PolicyChange): Action =>
  (random, stores, member) =>
    change(member, draw(random, pick(random, stores.all).id, member));

/** A tenth or a third of the keys. */
function someRange(random: Random): { readonly startKey: Key; readonly endKey: Key } {
  const start = below(random, KEYS / 2);
  return { startKey: keyAt(start), endKey: keyAt(start + pick(random, [100_000, 300_000])) };
}

/** Changes some regions, which report soon. Half of the time they are those with operators. */
const regions =
  (
    count: number,
    edit: (region: ModelRegion, random: Random, stores: Stores, member: Member) => void,
  ): Action =>
  (random, stores, member) => {
    const all = [...stores.regions.values()];
    const moving = all.filter(
      ({ lastOrder, snapshots }) => Boolean(lastOrder) || snapshots.size > 0,
    );
    const chosen = sample(
      random,
      below(random, 2) === 0 && moving.length > 0 ? moving : all,
      count,
    );
    for (const region of chosen) {
      edit(region, random, stores, member);
      region.reportMs = 0;
    }
    return chosen.map(({ meta }) => meta.id).join(" ");
  };

/** Changes the statistics of one store, or of several. */
const stats =
  (counts: readonly number[], values: readonly Partial<StoreStats>[]): Action =>
  (random, stores) => {
    const value = pick(random, values);
    const chosen = sample(random, stores.all, pick(random, counts));
    for (const store of chosen) store.stats = { ...store.stats, ...value };
    return `${JSON.stringify(value)} on ${chosen.map(({ id }) => id).join(" ")}`;
  };

/** The store's regions notice within two seconds. On its return, some need snapshots. */
function setRunning(stores: Stores, store: ModelStore, nowMs: number, isRunning: boolean): string {
  if (stores.isUp(store.id) === isRunning) return "";
  store.downSinceMs = isRunning ? Infinity : nowMs;
  for (const region of stores.regions.values()) {
    if (region.meta.peers.every(({ storeId }) => storeId !== store.id)) continue;
    region.reportMs = nowMs + below(stores.random, 2000);
    if (isRunning && below(stores.random, 4) === 0) fallBehind(region, store.id, stores);
  }
  return `store ${store.id}`;
}

function fallBehind(region: ModelRegion, store: number, stores: Stores): void {
  const hasData = (id: number): boolean => id !== store && !region.snapshots.has(id);
  if (store !== region.leader && stores.hasQuorum(region, hasData))
    region.snapshots.set(store, 4 * region.mib);
}

function request(random: Random, stores: Stores, { meta }: ModelRegion): OperatorRequest {
  const [own, any] = [pick(random, meta.peers).storeId, pick(random, stores.all).id];
  const next = [...stores.regions.values()].find((one) => one.meta.startKey === meta.endKey)!;
  const [learner, ...voters] = sample(random, stores.all, 4).map(({ id }) => id);
  return pick<OperatorRequest>(random, [
    { type: pick(random, ["transfer-leader", "remove-peer"] as const), store: own },
    { type: pick(random, ["add-peer", "add-learner"] as const), store: any },
    { type: "transfer-peer", from: own, to: any },
    { type: "transfer-region", voters, learners: [learner!] },
    { type: "split-region", keys: [] },
    { type: "merge-region", target: next.meta.id },
  ]);
}

const actions: SchedulerEvents["actions"] = {
  crash: [
    3,
    (random, stores, { now }) =>
      setRunning(stores, pick(random, stores.all), now.monotonicMs, false),
  ],
  start: [
    4,
    (random, stores, { now }) => {
      const down = stores.all.filter(({ id }) => !stores.isUp(id));
      return down.length === 0 ? "" : setRunning(stores, pick(random, down), now.monotonicMs, true);
    },
  ],
  join: [
    1,
    (random, stores) => {
      if (stores.all.length < MAX_STORES)
        stores.addHost(pick(random, ZONES), CAPACITY * pick(random, [1, 2]));
      return `${stores.all.length} stores`;
    },
  ],
  leave: [
    2,
    (random, stores, member) => {
      const state = pick(random, ["offline", "offline", "up"] as const);
      return member.order({ type: "set_store_state", store: pick(random, stores.all).id, state });
    },
  ],
  space: [
    3,
    stats(
      [1],
      [0, 0.1, 0.25, 1].map((free) => ({ available: free * CAPACITY })),
    ),
  ],
  slow: [
    2,
    stats(
      [1, 1, 3],
      [100, 100, 40, 1].map((slowScore) => ({ slowScore })),
    ),
  ],
  busy: [2, stats([1, 4], [{ isBusy: true }, { isBusy: false, isStopping: false }])],
  stopping: [1, stats([1], [{ isStopping: true, utilizationPercent: 5 }])],
  "lose orders": [
    1,
    (random, stores) => String((stores.loss = pick(random, [0, 300_000, 900_000]))),
  ],
  "restart PD": [
    1,
    (_random, _stores, member) => {
      member.restart();
      return "";
    },
  ],
  election: [3, regions(8, (region, _, stores) => stores.elect(region))],
  "fall behind": [
    3,
    regions(12, (region, random, stores) =>
      fallBehind(region, pick(random, region.meta.peers).storeId, stores),
    ),
  ],
  resize: [3, regions(8, (region, random) => (region.mib = pick(random, [1, 1, 15, 140, 200])))],
  load: [
    2,
    regions(4, (region, random, stores) => {
      const hot = [...stores.regions.values()].filter(({ load }) => load.get + load.put > 0);
      if (hot.length >= MAX_HOT_REGIONS) hot[0]!.load = { get: 0, put: 0 };
      region.load = { get: pick(random, [0, 500, 2000]), put: pick(random, [0, 100, 1000]) };
    }),
  ],
  flashback: [1, regions(6, (region) => (region.meta = { ...region.meta, isInFlashback: true }))],
  operator: [
    3,
    regions(5, (region, random, stores, member) => {
      member.order({
        type: "add_operator",
        region: region.meta.id,
        request: request(random, stores, region),
      });
    }),
  ],
  cancel: [1, (_random, _stores, member) => member.order({ type: "cancel_operator", region: 0 })],
  scatter: [
    2,
    (random, _, member) => {
      const { startKey: start, endKey: end } = someRange(random);
      return member.order({ type: "scatter_regions", regions: { start, end }, group: "" });
    },
  ],
  split: [
    1,
    (random, _, member) => {
      const keys = [0, 1, 2, 3].map(() => Key(keyAt(below(random, KEYS)).slice(0, 7)));
      return member.order({ type: "split_regions", keys });
    },
  ],
  evict: [
    2,
    policy((random, store) => ({ type: "evict_leader", store, evict: below(random, 3) > 0 })),
  ],
  weight: [
    1,
    policy((random, store) => ({
      type: "set_store_weight",
      store,
      leader: below(random, 3),
      region: below(random, 3),
    })),
  ],
  limit: [
    1,
    policy((random, store) => ({
      type: "set_store_limit",
      store,
      limit: pick(random, ["add-peer", "remove-peer"] as const),
      rate: 90,
    })),
  ],
  replicas: [
    1,
    policy((random) => ({ type: "set_settings", settings: pick(random, REPLICATION) })),
  ],
  switch: [
    2,
    policy((random) => {
      const [name, value] = pick(random, Object.entries(SWITCHES));
      return { type: "set_settings", settings: { ...SWITCHES, [name]: !value } };
    }),
  ],
  scheduler: [
    1,
    policy((random, _, { now }) => {
      const name = pick(random, DEFAULT_SCHEDULERS);
      return below(random, 2) === 0
        ? { type: "set_scheduler", name, enabled: false }
        : { type: "pause_scheduler", name, untilMs: now.wallMs + 8000 };
    }),
  ],
  rules: [
    4,
    policy((random) => {
      const range = someRange(random);
      const rules = pick(random, RULES).map((one) => ({ ...one, ...range }));
      return {
        type: "edit_rules",
        edits: bundleEdits({ id: "table", index: 1, override: true, rules }),
      };
    }),
  ],
  label: [
    1,
    policy((random) => {
      const labels = [
        {
          key: pick(random, ["schedule", "merge_option"]),
          value: "deny",
          ttlMs: pick(random, [0, 10_000]),
          startMs: 0,
        },
      ];
      return {
        type: "edit_label_rules",
        set: [{ id: "label", index: 0, labels, ranges: [someRange(random)] }],
        remove: [],
      };
    }),
  ],
};

/**
 * Rules, labels, weights, evictions, removals and load stay. So may one lost store, one slow one,
 * one that is full, and little free space. Each zone gets two hosts that serve.
 */
const heal: Action = (random, stores, member) => {
  const { now, state } = member;
  const isSpare = ({ id, downSinceMs }: ModelStore): boolean =>
    downSinceMs + 5000 <= now.monotonicMs &&
    [...stores.regions.values()].every(
      (region) =>
        region.target === undefined &&
        stores.hasQuorum(region, (other) => other !== id && !region.snapshots.has(other)),
    );
  const lost = stores.all.find(isSpare);
  const slow = stores.all.find((store) => store.stats.slowScore === 100);
  stores.loss = pick(random, [0, 100_000]);
  for (const store of stores.all) {
    if (store !== lost) setRunning(stores, store, now.monotonicMs, true);
    const available = store.stats.available || store.stats.capacity / 10;
    const slowScore = store === slow ? 100 : 1;
    store.stats = { ...store.stats, isBusy: false, isStopping: false, available, slowScore };
  }
  const awaiting = [...stores.regions.values()].flatMap(({ snapshots }) => [...snapshots.keys()]);
  // Peers that wait on a full store never get their data, and no repair works without a quorum.
  const leavesQuorums = (id: number): boolean =>
    [...stores.regions.values()].every((region) =>
      stores.hasQuorum(
        region,
        (other) => other !== lost?.id && !(other === id && region.snapshots.has(id)),
      ),
    );
  const full = stores.all.find(
    ({ id }) => id !== lost?.id && awaiting.includes(id) && leavesQuorums(id),
  );
  if (full !== undefined) full.stats = { ...full.stats, available: 0 };
  for (const region of stores.regions.values()) {
    if (region.meta.isInFlashback) region.reportMs = 0;
    region.meta = { ...region.meta, isInFlashback: false };
  }
  for (const zone of ZONES) {
    const hosts = state.catalog.stores
      .filter(
        ({ id, state: own }) =>
          own === StoreState.Up &&
          id !== lost?.id &&
          id !== full?.id &&
          stores.all[id - 1]!.zone === zone,
      )
      .map(({ address }) => address.split(":")[0]);
    for (let count = new Set(hosts).size; count < 2; count++) stores.addHost(zone, CAPACITY);
  }
  const enabling = DEFAULT_SCHEDULERS.map(
    (name) => ({ type: "set_scheduler", name, enabled: true }) as const,
  );
  const limits = (["add-peer", "remove-peer"] as const).map(
    (limit) => ({ type: "set_store_limit", store: 0, limit, rate: 1800 }) as const,
  );
  return change(member, { type: "set_settings", settings: SWITCHES }, ...enabling, ...limits);
};

export const SCHEDULER_EVENTS: SchedulerEvents = { config, actions, heal, samples: SAMPLES };
