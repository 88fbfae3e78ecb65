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
import type { Change, Decision, Evidence, Layout, Objection } from "./types.ts";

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
export function checkRules(change: RuleChange, layout: Layout, evidence: Evidence): Decision {
  const [kept, keptAfter] = [keptOf(layout.stores), keptOf(change.stores)];
  const present = layout.stores.filter(({ state }) => state !== StoreState.Tombstone).length;
  const shortages = new Set<string>();
  let fewest: { readonly voters: number; readonly text: string } | undefined;
  for (const { start, before, after } of rangesOf(change, layout)) {
    const known = storeShortages(before, kept);
    const worse = storeShortages(after, keptAfter).find(
      ({ subject, missing }) =>
        !known.some((one) => one.subject === subject && one.missing >= missing),
    );
    if (worse !== undefined) shortages.add(worse.text);
    const [had, has] = [Math.min(votersOf(before), present), votersOf(after)];
    if (has >= Math.min(had, fewest?.voters ?? had)) continue;
    const where = start === "" ? "" : ` from key ${hex(start)}`;
    const text = `regions${where} would keep ${has} of their ${had} voters`;
    fewest = { voters: has, text };
  }
  const objections: Objection[] = [];
  // The placement driver may not know yet that a store has failed, and keep its voters.
  const failing = kept.flatMap(({ id }) => {
    const { problem } = evidence.stores.get(id) ?? { problem: "was not checked" };
    return problem === undefined ? [] : `store ${id} ${problem}`;
  });
  if (fewest !== undefined && 2 * failing.length >= fewest.voters) {
    const text = `${fewest.text}, which may have no quorum: ${failing.join(", ")}`;
    objections.push({ cause: "stores_down", text });
  }
  const losses = fewest === undefined ? [] : [fewest.text];
  if (change.isSetting) return { objections, warnings: [...shortages], losses };
  for (const text of shortages) objections.push({ cause: "shortage", text });
  return { objections, warnings: [], losses };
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
export const votersOf = (rules: readonly Rule[]): number =>
  rules.filter(isVoting).reduce((sum, { count }) => sum + count, 0);
