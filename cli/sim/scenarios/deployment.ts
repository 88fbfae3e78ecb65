/** Completes the deployment of a scenario file with the settings and rules of its other files. */
import { resolve } from "node:path";
import { storeShortages } from "../../../engine/placement/admin/redundancy/capacity.ts";
import { rulesInForce } from "../../../engine/placement/admin/redundancy/rules.ts";
import { itemsAt } from "../../../engine/placement/policy/range-index.ts";
import {
  type Bundle,
  bundleEdits,
  DEFAULT_RULE,
  defaultRules,
  editRules,
  labelValue,
} from "../../../engine/placement/policy/rules.ts";
import { DEFAULT_SETTINGS, type Settings } from "../../../engine/placement/policy/settings.ts";
import { changeProblem } from "../../../engine/placement/policy/validate.ts";
import { withReplication } from "../../../engine/placement/schedule/cluster/view.ts";
import { Store } from "../../../engine/protocol/gen/metapb.ts";
import { parseJson } from "../../../runtime/text-file.ts";
import type { Deployment, Step } from "../../../sim/cluster/deployment.ts";
import type { DeploymentPlan, RuleSource } from "../../../sim/frontends/custom/read-deployment.ts";
import {
  groupsAfter,
  parseRuleFile,
  type RuleFile,
  ruleWarnings,
} from "../../ctl/operate/rule-file.ts";
import { keyReaderFor } from "../../ctl/operate/rule-keys.ts";
import { readBounded } from "./files.ts";
import { loadSettings } from "./settings.ts";

/** The paths in the plan are relative to `directory`. */
export async function loadDeployment(plan: DeploymentPlan, directory: string): Promise<Deployment> {
  const { store, placement, warnings } = loadSettings(plan, directory);
  const settings: Settings = {
    ...DEFAULT_SETTINGS,
    ...placement.schedule,
    "location-labels": placement.locationLabels,
    "max-replicas": placement.maxReplicas,
  };
  const warned: string[] = [];
  const labelled = plan.stores.map(({ labels }, i) => Store.make({ id: i + 1, labels }));
  const initial = withReplication(DEFAULT_RULE, settings);
  const groups: Bundle[] = [{ id: initial.group, index: 0, override: false, rules: [initial] }];
  // Plain rules change the groups that the earlier files have left.
  const load = async (source: RuleSource): Promise<readonly Bundle[]> => {
    const file = await loadRules(source, directory, settings);
    const changed = groupsAfter(groups, file);
    const [before, after] = [groups, [...groups, ...changed]].map((some) =>
      editRules(defaultRules(), some.flatMap(bundleEdits)),
    );
    if (typeof before === "object" && typeof after === "object")
      warned.push(...ruleWarnings(file, before, after, labelled));
    groups.push(...changed);
    return changed;
  };
  const rules = plan.rules === undefined ? [] : await load(plan.rules);
  const loaded = new Map<object, readonly Bundle[]>();
  for (const step of plan.steps.toSorted((a, b) => a.atMs - b.atMs))
    if (step.type === "set-rules") loaded.set(step, await load(step.rules));
  const steps = plan.steps.map((step): Step =>
    step.type === "set-rules" ? { ...step, rules: loaded.get(step)! } : step,
  );
  const { stores, members, roundTripsMs, clientZones, regions, bounds } = plan;
  return {
    stores,
    members,
    roundTripsMs,
    clientZones,
    regions,
    bounds,
    store,
    placement,
    rules,
    steps,
    warnings: [...warnings, ...warned, ...checkPlacement(plan, rules, settings)],
  };
}

/** Reads rules as `rutile ctl rule set` does. */
async function loadRules(
  { field, value }: RuleSource,
  directory: string,
  settings: Settings,
): Promise<RuleFile> {
  try {
    const content =
      typeof value === "string" ? parseJson(readBounded(resolve(directory, value))) : value;
    const keys = keyReaderFor(() => Promise.resolve(settings["key-type"] === "raw"));
    return await parseRuleFile(content, keys);
  } catch (error) {
    const file = typeof value === "string" ? ` (${value})` : "";
    throw new Error(`${field}${file}: ${(error as Error).message}`, { cause: error });
  }
}

/**
 * Refuses rules that `rutile ctl rule set` or PD would refuse for the first stores. Returns
 * warnings about a configuration that they accept, but that does not do what the layout suggests.
 */
function checkPlacement(
  plan: DeploymentPlan,
  groups: readonly Bundle[],
  settings: Settings,
): readonly string[] {
  const started = plan.stores.filter(({ isSpare }) => !isSpare);
  const stores = started.map(({ labels }, i) => Store.make({ id: i + 1, labels }));
  const edits = groups.flatMap(bundleEdits);
  const problem =
    edits.length === 0 ? undefined : changeProblem({ type: "edit_rules", edits }, settings, stores);
  const before = problem ?? rulesInForce(defaultRules(), settings);
  const rules = typeof before === "string" ? before : editRules(before, edits);
  if (typeof rules === "string") throw new Error(`cluster.rules: ${rules}`);
  const borders = new Set(rules.rules.flatMap(({ startKey, endKey }) => [startKey, endKey]));
  const ranges = [...borders].map((key) => itemsAt(rules.index, key));
  const [shortage] = ranges.flatMap((inForce) => storeShortages(inForce, stores));
  if (shortage !== undefined && edits.length > 0)
    throw new Error(`cluster.rules: ${shortage.text}; add or label stores, or change the rule`);
  const warnings = shortage === undefined ? [] : [`${shortage.text}, so regions lack replicas`];
  const inForce = ranges.flat();
  const locations = new Set(inForce.flatMap(({ locationLabels }) => locationLabels));
  for (const name of locations) {
    if (stores.every(({ labels }) => labelValue(labels, name) === ""))
      warnings.push(`no store has the location label ${name}; add it to the labels of the zones`);
  }
  const zones = new Set(started.map(({ zone }) => zone));
  if (
    zones.size > 1 &&
    locations.size === 0 &&
    inForce.every((one) => one.constraints.length === 0)
  )
    warnings.push(
      `${plan.config.pd ?? "cluster.rules"} sets no location labels, so PD may put all replicas of a region in one zone`,
    );
  return warnings;
}
