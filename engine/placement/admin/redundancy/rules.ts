/** Compares the placement rules before and after a change, in each key range. */
import { assert } from "../../../base/assert.ts";
import { hex, type Key } from "../../../base/bytes.ts";
import { type Store, StoreState } from "../../../protocol/gen/metapb.ts";
import { itemsAt } from "../../policy/range-index.ts";
import {
  defaultRules,
  isDefaultRule,
  matchesConstraints,
  type Rule,
  type RuleSet,
  ruleSetOf,
} from "../../policy/rules.ts";
import type { Settings } from "../../policy/settings.ts";
import { withReplication } from "../../schedule/cluster/view.ts";
import { storeShortages } from "./capacity.ts";
import type { Change, Layout, Objection } from "./types.ts";

type RuleChange = Extract<Change, { readonly type: "set_rules" }>;

interface Range {
  readonly start: Key;
  readonly before: readonly Rule[];
  readonly after: readonly Rule[];
}

/** The stored rules with the replication settings, or why these do not fit them. */
export function rulesInForce(stored: RuleSet, settings: Settings): RuleSet | string {
  const { rules, groups } = settings["enable-placement-rules"] ? stored : defaultRules();
  assert(rules.length > 0, "a rule set has a rule");
  const replaced = rules.map((rule) =>
    isDefaultRule(rule) ? withReplication(rule, settings) : rule,
  );
  return ruleSetOf(replaced, groups);
}

/** A shortage that exists already refuses nothing, since labels are set store by store. */
export function ruleObjections(change: RuleChange, layout: Layout): readonly Objection[] {
  const [kept, keptAfter] = [keptOf(layout.stores), keptOf(change.stores)];
  const present = layout.stores.filter(({ state }) => state !== StoreState.Tombstone).length;
  const shortages = new Set<string>();
  let fewer: Objection | undefined;
  for (const { start, before, after } of rangesOf(change, layout)) {
    const known = storeShortages(before, kept);
    const worse = storeShortages(after, keptAfter).find(
      ({ subject, missing }) =>
        !known.some((one) => one.subject === subject && one.missing >= missing),
    );
    if (worse !== undefined) shortages.add(worse.text);
    const [had, has] = [Math.min(votersOf(before), present), votersOf(after)];
    if (has >= had || fewer !== undefined) continue;
    const where = start === "" ? "" : ` from key ${hex(start)}`;
    const text = `regions${where} would keep ${has} of their ${had} voters`;
    fewer = { cause: "other", text };
  }
  const objections = [...shortages].map((text): Objection => ({ cause: "shortage", text }));
  return fewer === undefined ? objections : [fewer, ...objections];
}

/** Whether a key range needs another number of voters, or has other stores for them. */
export function movesVoters(change: RuleChange, layout: Layout): boolean {
  const placesOf = (rules: readonly Rule[], stores: readonly Store[]): string =>
    JSON.stringify(
      rules
        .filter(isVoting)
        .map(({ count, constraints, isolationLevel }) => [
          count,
          isolationLevel,
          stores.flatMap(({ id, labels }) => (matchesConstraints(labels, constraints) ? id : [])),
        ]),
    );
  return rangesOf(change, layout).some(
    ({ before, after }) => placesOf(before, layout.stores) !== placesOf(after, change.stores),
  );
}

function rangesOf(change: RuleChange, { rules }: Layout): readonly Range[] {
  const all = [...rules.rules, ...change.rules.rules];
  return [...new Set(all.flatMap(({ startKey, endKey }) => [startKey, endKey]))].map((start) => ({
    start,
    before: itemsAt(rules.index, start),
    after: itemsAt(change.rules.index, start),
  }));
}

const keptOf = (stores: readonly Store[]): readonly Store[] =>
  stores.filter(({ state }) => state === StoreState.Up);
const isVoting = ({ role }: Rule): boolean => role !== "learner";
const votersOf = (rules: readonly Rule[]): number =>
  rules.filter(isVoting).reduce((sum, { count }) => sum + count, 0);
