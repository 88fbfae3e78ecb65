/**
 * The policy and its changes as wire tuples. A record is the list of its fields in the order given
 * here. A member of a union is `[tag, ...fields]`, where the tag is its position in the union, so
 * new members go at the end.
 */
import { type Key, keyToBytes } from "../../base/bytes.ts";
import {
  expectBoolean,
  expectChoice,
  expectCount,
  expectKey,
  expectList,
  expectOptional,
  expectString,
  expectTuple,
  malformed,
} from "../../base/wire.ts";
import type { StoreLabel } from "../../protocol/gen/metapb.ts";
import {
  type Policy,
  type PolicyChange,
  SCHEDULER_NAMES,
  type SchedulerPolicy,
  type StorePolicy,
  type TemporarySetting,
} from "./policy.ts";
import type { KeySpan } from "./range-index.ts";
import { type LabelRule, labelRulesOf, type RegionLabel } from "./region-labels.ts";
import {
  CONSTRAINT_OPS,
  type LabelConstraint,
  type Rule,
  RULE_ROLES,
  type RuleEdit,
  type RuleGroup,
  ruleSetOf,
} from "./rules.ts";
import type { SettingName, Settings, SettingValue } from "./settings.ts";

interface Codec<T> {
  readonly write: (value: T) => unknown;
  readonly read: (value: unknown, what: string) => T;
}
type Fields<T> = { readonly [K in keyof T]: Codec<T[K]> };

const plain = <T>(read: Codec<T>["read"]): Codec<T> => ({ write: (value) => value, read });
const choice = <T extends string>(choices: readonly T[]): Codec<T> =>
  plain((value, what) => expectChoice(value, choices, what));
const list = <T>(item: Codec<T>): Codec<readonly T[]> => ({
  write: (values) => values.map(item.write),
  read: (value, what) => expectList(value, (one) => item.read(one, what), what),
});

function record<T>(fields: Fields<T>): Codec<T> {
  const names = Object.keys(fields) as (keyof T & string)[];
  return {
    write: (value) => names.map((name) => fields[name].write(value[name])),
    read(value, what) {
      const tuple = expectTuple(value, names.length, what);
      return Object.fromEntries(
        names.map((name, i) => [name, fields[name].read(tuple[i], name)]),
      ) as T;
    },
  };
}

function union<T extends { readonly type: string }>(members: {
  readonly [Type in T["type"]]: Fields<Omit<Extract<T, { type: Type }>, "type">>;
}): Codec<T> {
  const types = Object.keys(members);
  const codecs = Object.values<object>(members).map((fields) => record<object>(fields));
  return {
    write(value) {
      const tag = types.indexOf(value.type);
      return [tag, ...(codecs[tag]!.write(value) as unknown[])];
    },
    read(value, what) {
      const [first, ...fields] = expectList(value, (item) => item, what);
      const tag = expectCount(first, what);
      const codec = codecs[tag] ?? malformed(`${what}: tag ${tag} is unknown`);
      return { type: types[tag], ...codec.read(fields, what) } as T;
    },
  };
}

function map<K, V>(keys: Codec<K>, values: Codec<V>): Codec<ReadonlyMap<K, V>> {
  const pairs = list(record<{ key: K; value: V }>({ key: keys, value: values }));
  return {
    write: (entries) => pairs.write([...entries].map(([key, value]) => ({ key, value }))),
    read: (tuple, what) => new Map(pairs.read(tuple, what).map(({ key, value }) => [key, value])),
  };
}

const text = plain(expectString);
const texts = list(text);
const count = plain(expectCount);
const flag = plain(expectBoolean);
const number = plain((value, what) =>
  typeof value === "number" && Number.isFinite(value) ? value : malformed(`${what}: not a number`),
);
const key: Codec<Key> = { write: keyToBytes, read: expectKey };
const name = choice(SCHEDULER_NAMES);

const settingValue = plain((value, what): SettingValue => {
  if (typeof value === "string" || typeof value === "boolean") return value;
  return Array.isArray(value) ? texts.read(value, what) : number.read(value, what);
});
const settingValues = map(text, settingValue);
const settings: Codec<Partial<Settings>> = {
  write: (value) => settingValues.write(new Map(Object.entries(value))),
  read: (value, what) => Object.fromEntries(settingValues.read(value, what)),
};

const labels = list(record<StoreLabel>({ key: text, value: text }));
const group = record<RuleGroup>({ id: text, index: number, override: flag });
const rule = record<Rule>({
  group: text,
  id: text,
  index: number,
  override: flag,
  startKey: key,
  endKey: key,
  role: choice(RULE_ROLES),
  count,
  constraints: list(
    record<LabelConstraint>({ key: text, op: choice(CONSTRAINT_OPS), values: texts }),
  ),
  locationLabels: texts,
  isolationLevel: text,
});
const labelRules = list(
  record<LabelRule>({
    id: text,
    index: number,
    labels: list(record<RegionLabel>({ key: text, value: text, ttlMs: count, startMs: count })),
    ranges: list(record<KeySpan>({ startKey: key, endKey: key })),
  }),
);
const ruleEdit = union<RuleEdit>({
  set_rule: { rule },
  delete_rule: { group: text, id: text, prefix: flag },
  set_group: { group },
  delete_all: {},
});

const CHANGES = list(
  union<PolicyChange>({
    set_settings: { settings },
    set_store_weight: { store: count, leader: number, region: number },
    set_store_limit: { store: count, limit: choice(["add-peer", "remove-peer"]), rate: number },
    set_store_labels: { store: count, labels, replace: flag },
    remove_tombstones: {},
    set_scheduler: { name, enabled: flag },
    pause_scheduler: { name, untilMs: number },
    evict_leader: { store: count, evict: flag },
    edit_rules: { edits: list(ruleEdit) },
    edit_label_rules: { set: labelRules, remove: texts },
    expire_labels: { wallMs: number },
    set_temporary_settings: { settings, untilMs: number },
    expire_settings: { wallMs: number },
    set_leader_priority: { member: count, priority: number },
  }),
);

const ruleSet = record<Pick<Policy["rules"], "rules" | "groups">>({
  rules: list(rule),
  groups: map(text, group),
});
const valid = <T extends object>(result: T | string): T =>
  typeof result === "string" ? malformed(result) : result;

const TEMPORARY = map(
  text as Codec<SettingName>,
  record<TemporarySetting>({ value: settingValue, untilMs: number }),
);

const PRIORITIES = map(count, number);

const POLICY = record<Omit<Policy, "temporary" | "leaderPriorities">>({
  settings,
  stores: map(
    count,
    record<StorePolicy>({
      leaderWeight: number,
      regionWeight: number,
      addPeerLimit: number,
      removePeerLimit: number,
      evictLeader: flag,
      labels,
    }),
  ),
  schedulers: map(
    name,
    record<SchedulerPolicy>({
      enabled: plain((value, what) => expectOptional(value, expectBoolean, what)),
      pausedUntilMs: number,
    }),
  ),
  rules: {
    write: ruleSet.write,
    read(value, what) {
      const { rules, groups } = ruleSet.read(value, what);
      return valid(ruleSetOf(rules, groups));
    },
  },
  labels: {
    write: ({ rules }) => labelRules.write(rules),
    read: (value, what) => valid(labelRulesOf(labelRules.read(value, what))),
  },
});

export const changesTuple = (changes: readonly PolicyChange[]): unknown => CHANGES.write(changes);
export const readChanges = (value: unknown): readonly PolicyChange[] =>
  CHANGES.read(value, "policy changes");
export const policyTuple = (policy: Policy): unknown => POLICY.write(policy);
export const readPolicy = (value: unknown): Policy => POLICY.read(value, "policy");
export const temporaryTuple = (temporary: NonNullable<Policy["temporary"]>): unknown =>
  TEMPORARY.write(temporary);
export const readTemporary = (value: unknown): Policy["temporary"] =>
  TEMPORARY.read(value, "temporary settings");
export const prioritiesTuple = (priorities: ReadonlyMap<number, number>): unknown =>
  PRIORITIES.write(priorities);
export const readPriorities = (value: unknown): Policy["leaderPriorities"] =>
  PRIORITIES.read(value, "leader priorities");
