/** What holds for PD's catalog, whatever has been requested. The limits are those of the manual. */
import type { Key } from "../../../engine/base/bytes.ts";
import { ceilMemcomparable } from "../../../engine/base/memcomparable.ts";
import * as tree from "../../../engine/base/tree.ts";
import { decodeCatalog, encodeCatalog } from "../../../engine/placement/catalog/catalog-codec.ts";
import { all, emptyRegistry } from "../../../engine/placement/catalog/registry.ts";
import type { PlacementState } from "../../../engine/placement/index.ts";
import type { KeySpan } from "../../../engine/placement/policy/range-index.ts";
import { CONSTRAINT_OPS, RULE_ROLES } from "../../../engine/placement/policy/rules.ts";
import { type SettingName, SETTINGS } from "../../../engine/placement/policy/settings.ts";
import { settingsOf } from "../../../engine/placement/schedule/cluster/view.ts";
import type { Problem } from "../published-step.ts";

const VERSION = /^(v?\d+\.\d+\.\d+([-+][\w.+-]+)?)?$/;
const NAME = /^[-\w]{1,20}$/;
const LABEL = /^\$?\w[-\w./]{0,127}$/;
const isBoundary = (key: Key): boolean => key === "" || ceilMemcomparable(key) === key;
const size = (value: unknown): number => JSON.stringify(value).length;
const isSpan = ({ startKey, endKey }: KeySpan): boolean => endKey === "" || startKey < endKey;
const isLocation = (labels: readonly string[], level: string): boolean =>
  labels.length <= 6 && labels.every((key) => LABEL.test(key)) && ["", ...labels].includes(level);

function isSetting(name: SettingName, value: unknown): boolean {
  const { kind, choices, min = 0, max = Infinity } = SETTINGS[name];
  if (typeof value !== "number") return choices?.includes(value as string) ?? true;
  return value >= min && value <= max && (kind === "number" || Number.isInteger(value));
}

/** Yields sections of the catalog, each with whether it is valid. */
function* sections(state: PlacementState, before: PlacementState): Generator<[string, boolean]> {
  const { stores, policy, regions, safePoints, windowEnd, keyspaces } = state.catalog;
  for (const { id, address, version, gitHash, labels } of stores) {
    yield ["store", id > 0 && address !== "" && size([address, labels]) < 40_000];
    yield ["version", VERSION.test(version) && version.length <= 256 && gitHash.length <= 256];
  }
  for (const { region } of regions === before.catalog.regions ? [] : all(regions)) {
    const { id, peers, startKey, endKey } = region;
    yield ["region", id > 0 && isSpan(region) && peers.length <= 100];
    const isAlone = peers.length === 1 && peers[0]!.id > 0 && peers[0]!.storeId === stores[0]!.id;
    yield ["first region", before.catalog.bootstrapped || (isAlone && startKey + endKey === "")];
  }
  const [settings, old] = [settingsOf(state), settingsOf(before)];
  for (const name of Object.keys(settings) as SettingName[])
    yield [name, settings[name] === old[name] || isSetting(name, settings[name])];
  yield ["space ratio", settings["high-space-ratio"] < settings["low-space-ratio"]];
  yield ["location", isLocation(settings["location-labels"], settings["isolation-level"])];
  for (const name of policy.schedulers.keys()) yield ["scheduler", name.endsWith("-scheduler")];
  for (const [id, own] of policy.stores) {
    yield ["store id", stores.some((store) => store.id === id)];
    yield ["weight", Math.max(own.leaderWeight, own.regionWeight) <= 1e6];
    yield ["store limit", Math.max(own.addPeerLimit, own.removePeerLimit) <= 1e8];
    for (const { key, value } of own.labels) yield ["label", LABEL.test(key) && LABEL.test(value)];
  }
  for (const rule of policy.rules.rules) {
    const { group, id, role, count, startKey, endKey } = rule;
    yield ["rule", group !== "" && id !== "" && size(rule) <= 16_384];
    yield ["range of a rule", isSpan(rule) && [startKey, endKey].every(isBoundary)];
    yield ["role", RULE_ROLES.includes(role) && count > 0 && count <= (role === "leader" ? 1 : 16)];
    yield ["constraint", rule.constraints.every(({ op }) => CONSTRAINT_OPS.includes(op))];
    yield ["location of a rule", isLocation(rule.locationLabels, rule.isolationLevel)];
  }
  for (const [, rules] of tree.entries(policy.rules.index))
    yield ["set of rules", rules.some(({ role }) => role === "leader" || role === "voter")];
  for (const { id, labels, ranges } of policy.labels.rules) {
    yield ["label rule", id !== "" && size([id, labels]) <= 16_384];
    yield ["region label", labels.length > 0 && labels.every(({ key, value }) => key && value)];
    yield ["labelled range", ranges.length > 0 && ranges.every(isSpan)];
  }
  for (const [, { id, meta }] of tree.entries(keyspaces.byId))
    yield ["keyspace", id < 2 ** 24 && NAME.test(meta.name) && size([...meta.config]) < 4096];
  const { gc, transaction, barriers } = safePoints;
  yield ["safe point", gc <= transaction && transaction >> 18n <= windowEnd];
  for (const { id, timestamp } of barriers)
    yield ["barrier", id !== "" && id.length <= 1024 && timestamp >= transaction];
}

/** Equal for equal catalogs, whatever the shape of their trees and the order of their fields. */
const textOf = (catalog: PlacementState["catalog"]): string =>
  JSON.stringify({ ...catalog, regions: [...all(catalog.regions)] }, (_, section: unknown) => {
    if (typeof section === "bigint") return String(section);
    if (typeof section !== "object" || section === null || "length" in section) return section;
    if ("root" in section) return [...tree.entries(section as tree.Tree<unknown>)];
    const entries = section instanceof Map ? [...section] : Object.entries(section);
    return entries.filter(([, item]) => item !== undefined).sort(([a], [b]) => (a < b ? -1 : 1));
  });

export function catalogProblem(state: PlacementState, before: PlacementState): Problem {
  for (const [name, isValid] of sections(state, before))
    if (!isValid) return `has an invalid ${name}`;
  const isKnown = state.catalog.regions === before.catalog.regions;
  const catalog = isKnown ? { ...state.catalog, regions: emptyRegistry() } : state.catalog;
  const read = decodeCatalog(encodeCatalog(catalog, state.wire), state.wire, []);
  return read.ok && textOf(read.value) === textOf(catalog) ? undefined : "has a wrong snapshot";
}
