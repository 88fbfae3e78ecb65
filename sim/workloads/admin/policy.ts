/**
 * Policy changes and their model. The policy is read as named values; each change says which values
 * it sets. All changes leave a cluster of six stores in three racks able to converge.
 */
import { Key } from "../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import {
  allBundles,
  schedulerStatuses,
  storeStatuses,
} from "../../../engine/placement/admin/queries.ts";
import type { CallContext } from "../../../engine/placement/answer.ts";
import type { PolicyChange } from "../../../engine/placement/policy/policy.ts";
import { labelsOf } from "../../../engine/placement/policy/region-labels.ts";
import { bundleEdits, DEFAULT_RULE, type Rule } from "../../../engine/placement/policy/rules.ts";
import { settingsOf } from "../../../engine/placement/schedule/cluster/view.ts";
import { StoreState } from "../../../engine/protocol/gen/metapb.ts";
import { RACK, RACKS } from "../../cluster/configs.ts";
import type { World } from "../../kernel/world.ts";
import { between, chance, pick, type Random } from "../../base/random.ts";

/** An absent value is the empty string. */
export type PolicyValues = Readonly<Record<string, string | number | boolean>>;

export interface ModelledChange {
  readonly change: PolicyChange;
  readonly sets: PolicyValues;
}

/** The range that rules and region labels apply to. */
export const RULED: { readonly startKey: Key; readonly endKey: Key } = {
  startKey: encodeMemcomparable(Key("bank/001")),
  endKey: encodeMemcomparable(Key("bank/003")),
};
const GROUP = "ruled";
const HOT = "balance-hot-region-scheduler";

export function readPolicy(context: CallContext): PolicyValues {
  const settings = settingsOf(context);
  const schedulers = schedulerStatuses(context);
  const rules = allBundles(context).find(({ id }) => id === GROUP)?.rules ?? [];
  // An eviction stays listed until its store's tombstone is removed.
  const isTombstone = (id: number): boolean =>
    storeStatuses(context).some(
      ({ store }) => store.id === id && store.state === StoreState.Tombstone,
    );
  const values: Record<string, PolicyValues[string]> = {
    "max-snapshot-count": settings["max-snapshot-count"],
    "enable-cross-table-merge": settings["enable-cross-table-merge"],
    "location-labels": settings["location-labels"].join(),
    [HOT]: schedulers.some(({ name, enabled }) => name === HOT && enabled),
    evicted:
      schedulers
        .find(({ name }) => name === "evict-leader-scheduler")
        ?.stores.filter((id) => !isTombstone(id))
        .join() ?? "",
    "leader rack": rules.find(({ role }) => role === "leader")?.constraints[0]?.values[0] ?? "",
    owner: labelsOf(context.catalog.policy.labels, RULED, context.now.wallMs).get("owner") ?? "",
  };
  for (const { store, leaderWeight, removePeerLimit } of storeStatuses(context)) {
    values[`weight/${store.id}`] = leaderWeight;
    values[`limit/${store.id}`] = removePeerLimit;
    values[`disk/${store.id}`] = store.labels.find(({ key }) => key === "disk")?.value ?? "";
  }
  return values;
}

/** One valid change of each kind. */
export function drawChanges(
  { stores }: World,
  random: Random,
  { catalog, now }: CallContext,
): readonly ModelledChange[] {
  const store = pick(random, stores).id;
  const [number, flag] = [between(random, 30, 99), chance(random, 700_000)];
  const text = flag ? `v${number}` : "";
  const settings = { "max-snapshot-count": number, "enable-cross-table-merge": !flag };
  const locations = flag ? [RACK, "host"] : [RACK];
  // Only the first store is evicted, so every rack keeps a store that can lead.
  const evicted = stores[0]!.id;
  const evict = flag && stores.length > 1;
  // The rules need a store in each rack.
  const hasRules = flag && stores.length >= RACKS;
  const rack = hasRules ? pick(random, ["0", "1", "2"]) : "";
  const edits = bundleEdits({
    id: GROUP,
    index: 1,
    override: true,
    rules: hasRules ? rulesFor(rack) : [],
  });
  const weight = flag ? 1 : 2;
  return [
    {
      change: { type: "set_settings", settings: { ...settings, "location-labels": locations } },
      sets: { ...settings, "location-labels": locations.join() },
    },
    {
      change: { type: "set_store_weight", store, leader: weight, region: 1 },
      sets: { [`weight/${store}`]: weight },
    },
    {
      change: { type: "set_store_limit", store, limit: "remove-peer", rate: number },
      sets: { [`limit/${store}`]: number },
    },
    {
      change: { type: "set_store_limit", store: 0, limit: "remove-peer", rate: number },
      // The catalog also lists the tombstones of replaced stores, which follow the new default too.
      sets: Object.fromEntries(catalog.stores.map(({ id }) => [`limit/${id}`, number])),
    },
    {
      change: {
        type: "set_store_labels",
        store,
        labels: [{ key: "disk", value: text }],
        replace: false,
      },
      sets: { [`disk/${store}`]: text },
    },
    { change: { type: "set_scheduler", name: HOT, enabled: flag }, sets: { [HOT]: flag } },
    {
      change: {
        type: "pause_scheduler",
        name: "balance-leader-scheduler",
        untilMs: Math.floor(now.wallMs) + 2000,
      },
      sets: {},
    },
    {
      change: { type: "evict_leader", store: evicted, evict },
      sets: { evicted: evict ? String(evicted) : "" },
    },
    { change: { type: "edit_rules", edits }, sets: { "leader rack": rack } },
    { change: regionLabel("owner", text, 0), sets: { owner: text } },
    { change: regionLabel("schedule", "deny", 1000), sets: {} },
    { change: { type: "remove_tombstones" }, sets: {} },
  ];
}

/** Each must make the placement driver refuse the whole command. */
export const INVALID_CHANGES: readonly PolicyChange[] = [
  { type: "set_settings", settings: { "max-replicas": 0 } },
  { type: "set_store_weight", store: 1_000_000, leader: 1, region: 1 },
  { type: "edit_rules", edits: [{ type: "delete_all" }] },
  {
    type: "edit_label_rules",
    set: [{ id: "empty", index: 0, labels: [], ranges: [] }],
    remove: [],
  },
];

const regionLabel = (key: string, value: string, ttlMs: number): PolicyChange => ({
  type: "edit_label_rules",
  set:
    value === ""
      ? []
      : [{ id: key, index: 0, labels: [{ key, value, ttlMs, startMs: 0 }], ranges: [RULED] }],
  remove: [key],
});

/** The leader in `rack`, and a follower in each of the other racks. */
function rulesFor(rack: string): readonly Rule[] {
  const common: Rule = {
    ...DEFAULT_RULE,
    ...RULED,
    group: GROUP,
    locationLabels: [RACK],
    isolationLevel: RACK,
  };
  return [
    {
      ...common,
      id: "a",
      role: "leader",
      override: true,
      constraints: [{ key: RACK, op: "in", values: [rack] }],
    },
    {
      ...common,
      id: "b",
      role: "follower",
      count: 2,
      constraints: [{ key: RACK, op: "notIn", values: [rack] }],
    },
  ];
}
