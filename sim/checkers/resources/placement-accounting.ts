/**
 * PD's counters and indexes equal what they are derived from. An audit skips the fields that have
 * not changed since the last one.
 */
import { idKey } from "../../../engine/base/big-endian.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import * as tree from "../../../engine/base/tree.ts";
import type { Registry } from "../../../engine/placement/catalog/registry.ts";
import type { Keyspaces } from "../../../engine/placement/keyspaces/keyspaces.ts";
import type { Leadership } from "../../../engine/placement/leadership.ts";
import { type Policy, storePolicy } from "../../../engine/placement/policy/policy.ts";
import type { RangeIndex } from "../../../engine/placement/policy/range-index.ts";
import { labelRulesOf } from "../../../engine/placement/policy/region-labels.ts";
import { ruleSetOf } from "../../../engine/placement/policy/rules.ts";
import { settingsOf } from "../../../engine/placement/schedule/cluster/view.ts";
import type { Scheduling } from "../../../engine/placement/schedule/state.ts";
import type { PlacementState } from "../../../engine/placement/state.ts";
import { type PlacementStep, type Problem, verify } from "../published-step.ts";
import { etcdStoreProblem, watchingProblem } from "./etcd-accounting.ts";

/** Sums by store, and then by name. */
type Sums = Map<number, Record<string, number>>;

export function checkPlacementAccounting(step: PlacementStep): void {
  const { after, record } = step;
  const last = record.auditedPlacement;
  record.auditedPlacement = after;
  const problem =
    placementProblem(after, last) ?? (last && storeLimitProblem(last, after, step.nowMs));
  verify(step, "accounting", problem);
}

export function placementProblem(after: PlacementState, last: PlacementState | undefined): Problem {
  const audit = <Field>(
    fieldOf: (state: PlacementState) => Field | undefined,
    problemOf: (field: Field) => Problem,
  ): Problem => {
    const field = fieldOf(after);
    return field === undefined || field === (last && fieldOf(last)) ? undefined : problemOf(field);
  };
  return (
    audit(({ catalog }) => catalog.regions, registryProblem) ??
    audit(({ leadership }) => leadership?.registry, registryProblem) ??
    audit(({ leadership }) => leadership?.scheduling, operatorProblem) ??
    audit(({ catalog }) => catalog.policy, policyProblem) ??
    audit(({ catalog }) => catalog.keyspaces, keyspaceProblem) ??
    audit(({ catalog }) => catalog.etcd, etcdStoreProblem) ??
    audit(({ watching }) => watching, watchingProblem) ??
    (after.leadership && recordingProblem(after, after.leadership))
  );
}

function registryProblem({ byStart, ids, loads, byStore }: Registry): Problem {
  if (ids.size !== byStart.size) return `has ${ids.size} regions by id and ${byStart.size} by key`;
  const sums: Sums = new Map();
  let end: Key | undefined;
  for (const [start, info] of tree.entries(byStart)) {
    const { region, leader, pendingPeers } = info;
    if (region.startKey !== start || idMap.get(ids, region.id) !== info)
      return `has different records of region ${region.id} by key and by id`;
    if (end !== undefined && (end === "" || end > start))
      return `has a region that overlaps region ${region.id}`;
    end = region.endKey;
    const size = info.approximateSize || 1;
    const bytes = info.approximateBytes;
    for (const { id, storeId } of region.peers) {
      const leaders = Number(id === leader?.id);
      const pending = Number(pendingPeers.some((peer) => peer.id === id));
      const leaderSize = leaders * size;
      add(sums, storeId, { peers: 1, leaders, size, leaderSize, pendingPeers: pending, bytes });
      if (idMap.get(idMap.get(byStore, storeId) ?? idMap.empty(), region.id) === undefined)
        return `does not list region ${region.id} under store ${storeId}`;
    }
  }
  for (const [store, regions] of idMap.entries(byStore)) {
    for (const id of idMap.values(regions)) {
      if (idMap.get(ids, id)?.region.peers.some(({ storeId }) => storeId === store) !== true)
        return `lists region ${id} under store ${store}, which has no peer of it`;
    }
  }
  return sumsProblem(loads, sums, [
    "peers",
    "leaders",
    "size",
    "leaderSize",
    "pendingPeers",
    "bytes",
  ]);
}

function operatorProblem({ running, runningCounts, activity }: Scheduling): Problem {
  const operators = idMap.values(running);
  for (const [kind, counted] of Object.entries(runningCounts)) {
    const { length } = operators.filter(({ plan }) => plan.kind === kind);
    if (counted !== length) return `counts ${counted} ${kind} operators and runs ${length}`;
  }
  const sums: Sums = new Map();
  for (const operator of operators) {
    if (idMap.get(running, operator.region) !== operator || operator.status !== "running")
      return `keeps an operator of region ${operator.region} that does not run there`;
    for (const { store, ...influence } of operator.influence) add(sums, store, influence);
  }
  const problem = sumsProblem(activity, sums, [
    "size",
    "leaders",
    "leaderSize",
    "snapshots",
    "snapshotSize",
  ]);
  return problem && `${problem} in the influence of its operators`;
}

/** A bucket that has given a token is in debt for at most one, at an unchanged limit. */
function storeLimitProblem(last: PlacementState, state: PlacementState, nowMs: number): Problem {
  const [old, current] = [last, state].map(({ leadership }) => leadership?.scheduling.activity);
  const { policy } = state.catalog;
  if (old === undefined || current === undefined || old === current) return undefined;
  if (last.catalog.policy !== policy) return undefined;
  const settings = settingsOf(state);
  for (const [store, activity] of idMap.entries(current)) {
    const { addPeerLimit, removePeerLimit } = storePolicy(policy, store);
    for (const [bucket, limit] of [
      ["addAtMs", addPeerLimit || settings["default-add-peer-limit"]],
      ["removeAtMs", removePeerLimit || settings["default-remove-peer-limit"]],
    ] as const) {
      const atMs = activity[bucket];
      if (atMs !== idMap.get(old, store)?.[bucket] && atMs > nowMs + 60_000 / limit + 1)
        return `owes more than one token of the limit of store ${store} (${bucket})`;
    }
  }
  return undefined;
}

/** Each region whose epoch the catalog lacks is queued for it, or in a proposal. */
function recordingProblem({ catalog }: PlacementState, leadership: Leadership): Problem {
  const { registry, unrecorded, recording, waiters, ready } = leadership;
  const proposed = waiters.flatMap(({ purpose }) =>
    purpose.type === "regions" ? purpose.ids : [],
  );
  if (recording !== proposed.length > 0) return "is wrong about whether it is recording regions";
  if (!ready || registry === catalog.regions) return undefined;
  for (const { region } of idMap.values(registry.ids)) {
    const known = idMap.get(catalog.regions.ids, region.id)?.region.regionEpoch;
    const { version, confVer } = region.regionEpoch ?? {};
    if (known?.version === version && known?.confVer === confVer) continue;
    if (!tree.has(unrecorded, idKey(region.id)) && !proposed.includes(region.id))
      return `will never record the epoch of region ${region.id}`;
  }
  return undefined;
}

/** The indexes are edited incrementally. They must equal those that are built anew. */
function policyProblem({ rules, labels }: Policy): Problem {
  const [allRules, allLabels] = [ruleSetOf(rules.rules, rules.groups), labelRulesOf(labels.rules)];
  if (typeof allRules === "string") return `keeps invalid placement rules: ${allRules}`;
  if (typeof allLabels === "string") return `keeps invalid label rules: ${allLabels}`;
  if (!isSameIndex(rules.index, allRules.index, (rule) => rule))
    return "has an outdated index of placement rules";
  return isSameIndex(labels.index, allLabels.index, ({ rule }) => rule)
    ? undefined
    : "has an outdated index of label rules";
}

function isSameIndex<T>(a: RangeIndex<T>, b: RangeIndex<T>, ruleOf: (item: T) => object): boolean {
  return (
    a.size === b.size &&
    [...tree.entries(a)].every(([key, items]) => {
      const others = tree.get(b, key)?.map(ruleOf);
      return others?.length === items.length && items.every((one, i) => ruleOf(one) === others[i]);
    })
  );
}

function keyspaceProblem({ byId, idByName, revision }: Keyspaces): Problem {
  if (byId.size !== idByName.size) return `has ${byId.size} keyspaces and ${idByName.size} names`;
  for (const [, { id, meta, revision: changedAt }] of tree.entries(byId)) {
    if (tree.get(idByName, meta.name as Key) !== id) return `does not find keyspace ${id} by name`;
    if (changedAt > revision) return `has keyspace ${id} above the revision of all keyspaces`;
  }
  return undefined;
}

function add(sums: Sums, store: number, fields: Readonly<Record<string, number>>): void {
  const sum = sums.getOrInsertComputed(store, () => ({}));
  for (const [name, field] of Object.entries(fields)) sum[name] = (sum[name] ?? 0) + field;
}

function sumsProblem<Name extends string>(
  counters: idMap.IdMap<Readonly<Record<NoInfer<Name>, number>>>,
  sums: Sums,
  names: readonly Name[],
): Problem {
  const byStore = new Map(idMap.entries(counters));
  for (const store of new Set([...byStore.keys(), ...sums.keys()])) {
    for (const name of names) {
      const [counted, sum] = [byStore.get(store)?.[name] ?? 0, sums.get(store)?.[name] ?? 0];
      if (counted !== sum) return `counts ${name} = ${counted} for store ${store} and has ${sum}`;
    }
  }
  return undefined;
}
