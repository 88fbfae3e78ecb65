/** Placement rules, by group, and the rules that label regions. */
import { hex } from "../../../engine/base/bytes.ts";
import { compareText, itemsAt } from "../../../engine/placement/policy/range-index.ts";
import type { Bundle, Rule, RuleSet } from "../../../engine/placement/policy/rules.ts";
import { printable } from "../../../runtime/printable.ts";
import { HttpError } from "../../../runtime/http/server.ts";
import { bundleJson } from "../../../server/pd-api/rule-json.ts";
import { usage } from "../live/input.ts";
import { note, print, table } from "../live/output.ts";
import { withSession } from "../live/session.ts";
import {
  change,
  countdown,
  firstOf,
  notFound,
  onInterrupt,
  type OperateFlags,
  poll,
  read,
  readJsonFile,
  report,
  segment,
  submit,
} from "./api.ts";
import { approve, warnOfLabels } from "./redundancy.ts";
import { groupsAfter, parseRuleFile, type RuleFile, ruleWarnings } from "./rule-file.ts";
import { keyReader } from "./rule-keys.ts";
import { stallCauses } from "./stalls.ts";
import { allStores, fetchBundles, ruleSetOf } from "./survey.ts";

interface LabelRuleJson {
  readonly id: string;
  readonly labels: readonly { key: string; value: string; ttl?: string }[];
  readonly data: readonly { start_key: string; end_key: string }[];
}

const LABEL_RULE = "config/region-label/rule";
const REPLICATION: Readonly<Record<string, string>> = {
  REPLICATED: "all regions satisfy the rules",
  INPROGRESS: "replicas are moving",
  PENDING: "some regions do not satisfy the rules yet",
};

const rangeText = (start: string, end: string): string =>
  `${start || "(start)"}..${end || "(end)"}`;
const constraintText = ({ constraints }: Rule): string =>
  constraints.map(({ key, op, values }) => `${key} ${op} ${values.join("|")}`.trim()).join(", ");

/** The rules that are not in force in all of their range. */
function overridesOf({ rules, index }: RuleSet): ReadonlyMap<Rule, "yes" | "in part"> {
  const borders = [...new Set(rules.flatMap(({ startKey, endKey }) => [startKey, endKey]))].sort(
    compareText,
  );
  const positions = new Map(borders.map((key, i) => [key, i]));
  const overrides = new Map<Rule, "yes" | "in part">();
  for (const rule of rules) {
    const end = rule.endKey === "" ? undefined : positions.get(rule.endKey);
    const own = borders.slice(positions.get(rule.startKey), end);
    const inForce = own.filter((key) => itemsAt(index, key).includes(rule)).length;
    if (inForce < own.length) overrides.set(rule, inForce === 0 ? "yes" : "in part");
  }
  return overrides;
}

export async function listRules(flags: OperateFlags): Promise<void> {
  const bundles = await withSession(flags, fetchBundles);
  const overrides = overridesOf(ruleSetOf(bundles));
  const overridden = [...overrides].map(([{ group, id }, how]) => ({
    group,
    id,
    inPart: how !== "yes",
  }));
  print(flags, { groups: bundles.map(bundleJson), overridden }, () =>
    table(
      bundles.flatMap(({ rules }) => rules),
      {
        GROUP: ({ group }) => group,
        ID: ({ id }) => id,
        ROLE: ({ role }) => role,
        COUNT: ({ count }) => count,
        KEYS: ({ startKey, endKey }) => rangeText(hex(startKey), hex(endKey)),
        STORES: (rule) => constraintText(rule) || "-",
        ISOLATION: ({ isolationLevel }) => isolationLevel || "-",
        OVERRIDDEN: (rule) => overrides.get(rule) ?? "-",
      },
    ),
  );
}

const groupIn = (bundles: readonly Bundle[], id: string): Bundle =>
  bundles.find((bundle) => bundle.id === id) ?? notFound(`rule group ${id}`);

/** Prints the rules in the form that `rule set` reads. */
export async function showRules(group: string, flags: OperateFlags): Promise<void> {
  const bundle = bundleJson(groupIn(await withSession(flags, fetchBundles), group));
  print(flags, bundle, () => JSON.stringify(bundle, undefined, 2).split("\n"));
}

export async function setRules(file: string, flags: OperateFlags): Promise<void> {
  const given = await parseRuleFile(await readJsonFile(file), keyReader(flags)).catch(
    (error: unknown) => {
      if (!(error instanceof HttpError)) throw error;
      return usage(`${file}: ${error.message}`);
    },
  );
  const name = firstOf(groupsAfter([], given).map(({ id }) => id)).join(", ");
  return replaceGroups(flags, "set", name, (bundles) => groupsAfter(bundles, given), given);
}

export const removeRules = (
  group: string,
  id: string | undefined,
  flags: OperateFlags,
): Promise<void> =>
  replaceGroups(flags, "removed", id === undefined ? group : `${group}/${id}`, (bundles) => {
    const bundle = groupIn(bundles, group);
    if (id === undefined) return [{ id: group, index: 0, override: false, rules: [] }];
    const rules = bundle.rules.filter((rule) => rule.id !== id);
    return rules.length < bundle.rules.length
      ? [{ ...bundle, rules }]
      : notFound(`rule ${group}/${id}`);
  });

async function replaceGroups(
  flags: OperateFlags,
  outcome: string,
  name: string,
  replacements: (bundles: readonly Bundle[]) => readonly Bundle[],
  file?: RuleFile,
): Promise<void> {
  const left = countdown(flags);
  const approval = await withSession(flags, async (session) => {
    const before = await fetchBundles(session);
    const changed = replacements(before);
    const [rules, stores] = [ruleSetOf([...before, ...changed]), await allStores(session)];
    const labels = changed.flatMap((bundle) => bundle.rules.flatMap((one) => one.locationLabels));
    warnOfLabels(flags, labels, stores);
    for (const text of file ? ruleWarnings(file, ruleSetOf(before), rules, stores) : [])
      note(flags, `warning: ${printable(text)}`);
    const approved = await approve(session, flags, `change the rules ${name}`, {
      type: "set_rules",
      rules,
      stores,
    });
    await change(session, "POST", "config/placement-rule?partial", changed.map(bundleJson));
    return approved;
  });
  const waiting = poll(left(), async (session) => {
    const state = await read<string>(session, "regions/replicated?startKey=&endKey=");
    const isDone = state === "REPLICATED";
    const causes = isDone ? [] : await stallCauses(session, flags.wait !== undefined);
    return { isDone, text: [REPLICATION[state] ?? state, ...causes].join("; ") };
  });
  const { isDone, text } = await onInterrupt(
    `rules ${name} ${outcome}; replicas continue to move`,
    waiting,
  );
  report(flags, { isDone, text: `rules ${name} ${outcome}; ${text}` }, approval);
}

export async function listLabelRules(flags: OperateFlags): Promise<void> {
  const rules = await withSession(flags, (session) =>
    read<LabelRuleJson[]>(session, `${LABEL_RULE}s`),
  );
  print(flags, { rules }, () =>
    table(rules, {
      ID: ({ id }) => id,
      LABELS: ({ labels }) =>
        labels
          .map(({ key, value, ttl }) => `${key}=${value}${ttl === undefined ? "" : ` (${ttl})`}`)
          .join(","),
      KEYS: ({ data }) => data.map((range) => rangeText(range.start_key, range.end_key)).join(","),
    }),
  );
}

export async function setLabelRule(
  id: string,
  pairs: readonly string[],
  flags: OperateFlags & { readonly start?: string; readonly end?: string; readonly ttl?: number },
): Promise<void> {
  const ttl = flags.ttl === undefined ? undefined : `${flags.ttl}s`;
  const labels = pairs.map((pair) => {
    const [, key, value] =
      /^([^=]+)=(.+)$/s.exec(pair) ?? usage(`a label is KEY=VALUE, not "${pair}"`);
    return { key, value, ttl };
  });
  const data = [await keyReader(flags)({ start_key: flags.start ?? "", end_key: flags.end ?? "" })];
  return submit(flags, `label rule ${id} set`, "POST", LABEL_RULE, {
    id,
    labels,
    rule_type: "key-range",
    data,
  });
}

export const removeLabelRule = (id: string, flags: OperateFlags): Promise<void> =>
  submit(flags, `label rule ${id} removed`, "DELETE", `${LABEL_RULE}/${segment(id)}`);
