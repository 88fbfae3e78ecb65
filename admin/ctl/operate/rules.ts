/** Placement rules, by group, and the rules that label regions. */
import { hex } from "../../../engine/base/bytes.ts";
import type { Bundle, Rule } from "../../../engine/placement/policy/rules.ts";
import { HttpError } from "../../../runtime/http/server.ts";
import { bundleJson, parseBundle } from "../../../runtime/pd-api/rule-json.ts";
import { usage } from "../live/input.ts";
import { print, table } from "../live/output.ts";
import { withSession } from "../live/session.ts";
import {
  change,
  guard,
  notFound,
  type OperateFlags,
  poll,
  read,
  readJsonFile,
  report,
  segment,
  submit,
} from "./api.ts";
import { ruleShortages } from "./capacity.ts";
import { allStores, fetchBundles, isKept, ruleSetOf } from "./survey.ts";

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

export async function listRules(flags: OperateFlags): Promise<void> {
  const bundles = await withSession(flags, fetchBundles);
  print(flags, { groups: bundles.map(bundleJson) }, () =>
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
      },
    ),
  );
}

const groupIn = (bundles: readonly Bundle[], id: string): Bundle =>
  bundles.find((bundle) => bundle.id === id) ?? notFound(`rule group ${id}`);

/** In the form that `rule set` reads. */
export async function showRules(group: string, flags: OperateFlags): Promise<void> {
  const bundle = bundleJson(groupIn(await withSession(flags, fetchBundles), group));
  print(flags, bundle, () => JSON.stringify(bundle, undefined, 2).split("\n"));
}

export async function setRules(file: string, flags: OperateFlags): Promise<void> {
  const content = await readJsonFile(file);
  let given: readonly Bundle[];
  try {
    given = [content].flat().map((one) => parseBundle(one, "group"));
  } catch (error) {
    if (!(error instanceof HttpError)) throw error;
    return usage(`${file}: ${error.message}`);
  }
  if (given.length === 0 || given.some(({ id }) => id === "")) usage(`${file} needs a group_id`);
  return replaceGroups(flags, "set", given.map(({ id }) => id).join(", "), () => given);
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
): Promise<void> {
  await withSession(flags, async (session) => {
    const before = await fetchBundles(session);
    const changed = replacements(before);
    const after = ruleSetOf([...before, ...changed]);
    await guard(flags, `change the rules ${name}`, async () => {
      const stores = (await allStores(session)).filter(isKept);
      const known = ruleShortages(ruleSetOf(before), stores);
      return ruleShortages(after, stores).filter((shortage) => !known.includes(shortage));
    });
    await change(session, "POST", "config/placement-rule?partial", changed.map(bundleJson));
  });
  const { isDone, text } = await poll(flags, async (session) => {
    const state = await read<string>(session, "regions/replicated?startKey=&endKey=");
    return { isDone: state === "REPLICATED", text: REPLICATION[state] ?? state };
  });
  report(flags, { isDone, text: `rules ${name} ${outcome}; ${text}` });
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

export function setLabelRule(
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
  const data = [{ start_key: flags.start ?? "", end_key: flags.end ?? "" }];
  return submit(flags, `label rule ${id} set`, "POST", LABEL_RULE, {
    id,
    labels,
    rule_type: "key-range",
    data,
  });
}

export const removeLabelRule = (id: string, flags: OperateFlags): Promise<void> =>
  submit(flags, `label rule ${id} removed`, "DELETE", `${LABEL_RULE}/${segment(id)}`);
