/**
 * Reads a file of placement rules, for `rule set` and for the rehearsal of a deployment. It holds
 * groups, which replace all their rules, or the plain rules of `pd-ctl config placement-rules
 * save`, which leave the other rules of their groups alone.
 */
import { nearestName } from "../../../engine/base/spelling.ts";
import { itemsAt } from "../../../engine/placement/policy/range-index.ts";
import {
  type Bundle,
  labelValue,
  type Rule,
  type RuleEdit,
  type RuleSet,
} from "../../../engine/placement/policy/rules.ts";
import { type Store, StoreState } from "../../../engine/protocol/gen/metapb.ts";
import { badRequest, type Fields, isObject, object } from "../../../server/pd-api/input.ts";
import { parseBundle, parseRule, parseRuleEdit } from "../../../server/pd-api/rule-json.ts";
import type { KeyReader } from "./rule-keys.ts";

export interface RuleFile {
  readonly groups: readonly Bundle[];
  readonly edits: readonly PlainEdit[];
}

type PlainEdit = Extract<RuleEdit, { readonly type: "set_rule" | "delete_rule" }>;

const MAX_WARNINGS = 8;

/** Throws an `HttpError` that names the field and the remedy. */
export async function parseRuleFile(content: unknown, readKeys: KeyReader): Promise<RuleFile> {
  const [groups, edits]: [Bundle[], PlainEdit[]] = [[], []];
  for (const [i, item] of [content].flat().entries()) {
    const at = Array.isArray(content) ? `[${i}]` : "";
    const fields = object(item, at === "" ? "the file" : `item ${at}`);
    if ("rules" in fields || !["id", "role", "count"].some((field) => field in fields))
      groups.push(await groupOf(fields, `group${at}`, readKeys));
    else edits.push(editOf(await readKeys(fields), `rule${at}`));
  }
  if (groups.length + edits.length === 0 || groups.some(({ id }) => id === ""))
    badRequest("each group of rules needs a group_id");
  const group = repeated(groups.map(({ id }) => id));
  if (group !== undefined)
    badRequest(`the group ${group} appears twice: join its rules in one list`);
  const rule = repeated(
    rulesIn({ groups, edits }).map(({ group: owner, id }) => JSON.stringify([owner, id])),
  );
  if (rule !== undefined) {
    const name = (JSON.parse(rule) as string[]).join("/");
    badRequest(
      `two rules are named ${name}, and one would replace the other: give each its own id`,
    );
  }
  return { groups, edits };
}

/** The groups that `file` concerns, as they are after it has been applied to `current`. */
export function groupsAfter(current: readonly Bundle[], { groups, edits }: RuleFile): Bundle[] {
  const changed = new Map(groups.map((group) => [group.id, group]));
  for (const edit of edits) {
    const { group, id } = edit.type === "set_rule" ? edit.rule : edit;
    const empty = { id: group, index: 0, override: false, rules: [] };
    const old = changed.get(group) ?? current.findLast((one) => one.id === group) ?? empty;
    const isPrefix = edit.type === "delete_rule" && edit.prefix;
    const kept = old.rules.filter((rule) => (isPrefix ? !rule.id.startsWith(id) : rule.id !== id));
    changed.set(group, { ...old, rules: edit.type === "set_rule" ? [...kept, edit.rule] : kept });
  }
  return [...changed.values()];
}

/** What is valid, but unlikely to be meant. `before` and `after` are the rules in force. */
export function ruleWarnings(
  file: RuleFile,
  before: RuleSet,
  after: RuleSet,
  stores: readonly Store[],
): readonly string[] {
  const present = stores.filter(({ state }) => state !== StoreState.Tombstone);
  const given = rulesIn(file);
  const absent = file.edits.flatMap((edit) =>
    edit.type === "delete_rule" &&
    !edit.prefix &&
    !before.rules.some(({ group, id }) => group === edit.group && id === edit.id)
      ? `there is no rule ${edit.group}/${edit.id} to delete`
      : [],
  );
  const warnings = [
    ...absent,
    ...given.flatMap((rule) => lostIsolation(rule, before, after) ?? []),
    ...(present.length === 0 ? [] : given.flatMap((rule) => unknownValues(rule, present))),
  ];
  const rest = warnings.splice(MAX_WARNINGS).length;
  return rest === 0 ? warnings : [...warnings, `and ${rest} more warnings about the rules`];
}

const rulesIn = ({ groups, edits }: RuleFile): readonly Rule[] => [
  ...groups.flatMap(({ rules }) => rules),
  ...edits.flatMap((edit) => (edit.type === "set_rule" ? edit.rule : [])),
];

async function groupOf(fields: Fields, name: string, readKeys: KeyReader): Promise<Bundle> {
  if (!Array.isArray(fields["rules"])) return parseBundle(fields, name);
  const rules: unknown[] = [];
  for (const rule of fields["rules"] as unknown[])
    rules.push(isObject(rule) ? await readKeys(rule) : rule);
  return parseBundle({ ...fields, rules }, name);
}

/** As in pd-ctl, a count of 0 deletes the rule. So does a rule that has only its names. */
function editOf(fields: Fields, name: string): PlainEdit {
  if ((fields["group_id"] ?? "") === "") {
    const group = '{"group_id": …, "group_index": …, "group_override": …, "rules": […]}';
    badRequest(`${name} needs a group_id, such as "pd"; a whole group is written as ${group}`);
  }
  if ("action" in fields) return parseRuleEdit(fields, name) as PlainEdit;
  const isBare = Object.keys(fields).every((field) => field === "group_id" || field === "id");
  if (isBare || fields["count"] === 0)
    return parseRuleEdit({ ...fields, action: "del" }, name) as PlainEdit;
  return { type: "set_rule", rule: parseRule(fields, name) };
}

function repeated(names: readonly string[]): string | undefined {
  const seen = new Set<string>();
  return names.find((name) => seen.has(name) || (seen.add(name), false));
}

/** A rule inherits no location labels from the one that it overrides. */
function lostIsolation(rule: Rule, before: RuleSet, after: RuleSet): string | undefined {
  if (rule.count < 2 || rule.role === "learner") return undefined;
  const inForce = itemsAt(after.index, rule.startKey);
  const remains = ({ group, id }: Rule): boolean =>
    inForce.some((one) => one.group === group && one.id === id);
  if (!remains(rule) || rule.locationLabels.length > 0) return undefined;
  const replaced = itemsAt(before.index, rule.startKey).find(
    (old) =>
      old.locationLabels.length > 0 &&
      (!remains(old) || (old.group === rule.group && old.id === rule.id)),
  );
  if (replaced === undefined) return undefined;
  const { group, id, locationLabels, isolationLevel } = replaced;
  const level = isolationLevel === "" ? "" : ` and "isolation_level": "${isolationLevel}"`;
  return (
    `rule ${rule.group}/${rule.id} has no location labels, unlike ${group}/${id} before it; to ` +
    `keep its replicas apart, add "location_labels": ${JSON.stringify(locationLabels)}${level}`
  );
}

/** Constraints compare values with their case. One about an engine is a precaution. */
function unknownValues({ group, id, constraints }: Rule, stores: readonly Store[]): string[] {
  return constraints.flatMap(({ key, op, values }) => {
    if (key === "engine" || (op !== "in" && op !== "notIn")) return [];
    const known = new Set(stores.map(({ labels }) => labelValue(labels, key)).filter(Boolean));
    return values
      .filter((value) => !known.has(value))
      .map((value) => {
        const nearest =
          known.values().find((one) => one.toLowerCase() === value.toLowerCase()) ??
          (value.length > 2 ? nearestName(value, known) : undefined);
        const hint = nearest === undefined ? "" : `; did you mean ${nearest}?`;
        return `rule ${group}/${id} names ${key}=${value}, which no store has${hint}`;
      });
  });
}
