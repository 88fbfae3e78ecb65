/**
 * Saves and restores resource groups, placement rules, region labels and etcd keys. A restore adds
 * what the target lacks and never replaces what it has.
 */
import { isDeepStrictEqual } from "node:util";
import { hex, Key, keyFromBytes, prefixEnd } from "../../engine/base/bytes.ts";
import type { Manifest } from "../../backup/core/manifest.ts";
import { CommandError } from "../common/failure.ts";
import {
  type Bundle,
  type ClusterFile,
  type EtcdKey,
  type LabelRule,
  NO_PLACEMENT,
  type PlacementCounts,
  type PlacementState,
  type ResourceGroup,
  RESTORES_PREFIX,
} from "../../backup/node/cluster-file.ts";
import type { PdAccess } from "./pd-access.ts";
import { plural } from "../common/progress.ts";
import { clusterInfo, keyspacesOf } from "../../backup/core/pd-calls.ts";
import type { Run } from "../../backup/core/ports.ts";
import type { KeyValue } from "../../engine/protocol/gen/mvccpb.ts";

const GROUP_PREFIX = Key("resource_group/settings/");
/** In order: the etcd keys that PD and TiDB recreate, Rutile's own, and the resource groups. */
const KNOWN_PREFIXES: readonly Key[] = [
  Key("/keyspaces/tidb/"),
  RESTORES_PREFIX,
  Key("/tidb/"),
  Key("/topology/"),
  GROUP_PREFIX,
];
const NAMED_KEYSPACES = 5;
const OF_TIKV =
  "TiKV's placement rules, region labels, resource groups, etcd keys and other metadata of its PD: set them again in the target";
const BUNDLES = "v1/config/placement-rule";

export interface RestoredPlacement {
  /** What the target now has of the backup. */
  readonly restored: PlacementState;
  /** A sentence for each part that it lacks. */
  readonly problems: readonly string[];
}

/** Empty if all counts are 0. */
export function describeCounts(counts: PlacementCounts): string {
  const parts = [
    [counts.resourceGroups, "resource group"],
    [counts.placementRules, "placement rule"],
    [counts.labelRules, "region label rule"],
    [counts.etcdKeys ?? 0, "etcd key"],
  ] as const;
  return parts.flatMap(([count, noun]) => (count > 0 ? plural(count, noun) : [])).join(", ");
}

/** TiKV's PD states no feature level, and neither does release 0.1.0, which has none of this. */
export const hasPlacementState = async (pd: PdAccess): Promise<boolean> =>
  (await pd.http<{ feature_level?: number }>("v1/members")).feature_level !== undefined;

export async function savePlacement(pd: PdAccess, plan: Manifest): Promise<ClusterFile> {
  // The etcd keys of TiKV's PD include its internal state, which no other cluster must get.
  if (!(await hasPlacementState(pd)))
    return { ...NO_PLACEMENT, leftOut: (await pd.isTikv()) ? [OF_TIKV] : [] };
  const leftOut: string[] = [];
  const ruleGroups = await unlessRefused(
    () => readBundles(pd),
    (reason) => leftOut.push(`placement rules (${reason})`),
  );
  const resourceGroups = await readResourceGroups(pd);
  const labelRules = (await readLabelRules(pd))
    .map((rule) => ({ ...rule, labels: rule.labels.filter(({ ttl }) => ttl === undefined) }))
    .filter(({ labels }) => labels.length > 0);
  const etcdKeys = await readOtherKeys(pd);
  if (plan.apiVersion === 2 && plan.spans?.includes("keyspace") !== true)
    leftOut.push(...(await otherKeyspaces(pd, plan.keyspace)));
  return { resourceGroups, ruleGroups: ruleGroups ?? [], labelRules, etcdKeys, leftOut };
}

export async function restorePlacement(
  pd: PdAccess,
  saved: PlacementState,
): Promise<RestoredPlacement> {
  const problems: string[] = [];
  const resourceGroups = await restoreItems(saved.resourceGroups, problems, {
    name: ({ name }) => `resource group ${name}`,
    read: () => readResourceGroups(pd),
    async write({ name, settings }, present) {
      const key = (GROUP_PREFIX + name) as Key;
      if (present === undefined) await pd.put(key, fromHex(settings));
    },
  });
  const ruleGroups = await restoreItems(saved.ruleGroups, problems, {
    name: ({ group_id: id }) => `placement rule group ${id}`,
    read: () => readBundles(pd),
    async write(bundle, present) {
      const merged = present === undefined ? bundle : withMissingRules(present, bundle);
      if (merged !== present) await pd.http(`${BUNDLES}?partial`, [merged]);
    },
  });
  const labelRules = await restoreItems(saved.labelRules, problems, {
    name: ({ id }) => `region label rule ${id}`,
    read: () => readLabelRules(pd),
    async write(rule, present) {
      if (present === undefined) await pd.http("v1/config/region-label/rule", rule);
    },
  });
  const etcdKeys = await restoreItems(saved.etcdKeys ?? [], problems, {
    name: ({ key }) => `etcd key ${JSON.stringify(keyFromBytes(fromHex(key)))}`,
    read: () => readOtherKeys(pd),
    async write({ key, value }, present) {
      if (present === undefined) await pd.put(keyFromBytes(fromHex(key)), fromHex(value));
    },
  });
  return { restored: { resourceGroups, ruleGroups, labelRules, etcdKeys }, problems };
}

interface Kind<T> {
  /** Identifies an item. */
  readonly name: (item: T) => string;
  readonly read: () => Promise<readonly T[]>;
  readonly write: (item: T, present: T | undefined) => Promise<void>;
}

/** Returns the items that the target has afterwards, and adds the others to `problems`. */
export async function restoreItems<T>(
  items: readonly T[],
  problems: string[],
  { name, read, write }: Kind<T>,
): Promise<T[]> {
  if (items.length === 0) return [];
  const refusals = new Map<T, string>();
  const byName = async (): Promise<Map<string, T>> => {
    const found = await unlessRefused(read, (reason) => {
      for (const item of items) refusals.set(item, reason);
    });
    return new Map(found?.map((item) => [name(item), item]));
  };
  const before = await byName();
  for (const item of items.filter((one) => !refusals.has(one))) {
    await unlessRefused(
      () => write(item, before.get(name(item))),
      (reason) => refusals.set(item, reason),
    );
  }
  const after = await byName();
  return items.filter((item) => {
    if (isDeepStrictEqual(after.get(name(item)), item)) return true;
    problems.push(
      `${name(item)} (${refusals.get(item) ?? "it differs in the target, which keeps its own"})`,
    );
    return false;
  });
}

/** `present` itself if it lacks nothing, or has rules that `saved` would only add replicas to. */
function withMissingRules(present: Bundle, saved: Bundle): Bundle {
  const idsOf = ({ rules }: Bundle): Set<string> => new Set(rules.map(({ id }) => id));
  const [has, wanted] = [idsOf(present), idsOf(saved)];
  const missing = saved.rules.filter(({ id }) => !has.has(id));
  if (missing.length === 0 || [...has].some((id) => !wanted.has(id))) return present;
  return { ...present, rules: [...present.rules, ...missing] };
}

const readBundles = (pd: PdAccess): Promise<Bundle[]> => pd.http(BUNDLES);

const readLabelRules = (pd: PdAccess): Promise<LabelRule[]> =>
  pd.http("v1/config/region-label/rules");

const fromHex = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, "hex"));

const readResourceGroups = async (pd: PdAccess): Promise<ResourceGroup[]> =>
  (await pd.readRange(GROUP_PREFIX, prefixEnd(GROUP_PREFIX))).map(({ key, value }) => ({
    name: key.slice(GROUP_PREFIX.length),
    settings: hex(value),
  }));

/** A key with a lease ends with the process that holds it, so it is left out. */
export async function readOtherKeys(pd: PdAccess): Promise<EtcdKey[]> {
  const ranges: KeyValue[][] = [];
  let start = Key("\0");
  for (const prefix of KNOWN_PREFIXES) {
    ranges.push(await pd.readRange(start, prefix));
    start = prefixEnd(prefix);
  }
  ranges.push(await pd.readRange(start, Key("\0")));
  return ranges
    .flat()
    .filter(({ lease }) => lease === 0n)
    .map(({ key, value }) => ({ key: hex(key), value: hex(value) }));
}

/** Creates those that the target lacks. */
export async function createKeyspaces(
  pd: PdAccess,
  run: Run,
  names: readonly string[],
): Promise<void> {
  if (names.length === 0) return;
  const { apiVersion } = await clusterInfo(run, run.connect("transactional", undefined));
  if (apiVersion !== 2) return;
  const missing = new Set(names);
  for await (const { name } of keyspacesOf(run)) missing.delete(name);
  for (const name of missing) await pd.http("v2/keyspaces", { name });
}

async function otherKeyspaces(pd: PdAccess, own: string | undefined): Promise<string[]> {
  const page = await pd.http<{ keyspaces: { name: string }[] }>(
    `v2/keyspaces?limit=${NAMED_KEYSPACES + 2}`,
  );
  const names = page.keyspaces.map(({ name }) => name).filter((name) => name !== own);
  if (names.length === 0) return [];
  const rest = names.length > NAMED_KEYSPACES ? " and more" : "";
  return [`other keyspaces: ${names.slice(0, NAMED_KEYSPACES).join(", ")}${rest}`];
}

async function unlessRefused<T>(
  work: () => Promise<T>,
  onRefusal: (reason: string) => void,
): Promise<T | undefined> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    onRefusal(error.message);
    return undefined;
  }
}
