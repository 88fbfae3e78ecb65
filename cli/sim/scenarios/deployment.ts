/** Completes the deployment of a scenario file with the settings and rules of its other files. */
import { resolve } from "node:path";
import { storeShortages } from "../../../engine/placement/admin/redundancy/capacity.ts";
import { rulesInForce } from "../../../engine/placement/admin/redundancy/rules.ts";
import { itemsAt } from "../../../engine/placement/policy/range-index.ts";
import {
  type Bundle,
  bundleEdits,
  defaultRules,
  editRules,
  labelValue,
} from "../../../engine/placement/policy/rules.ts";
import { DEFAULT_SETTINGS, type Settings } from "../../../engine/placement/policy/settings.ts";
import { changeProblem } from "../../../engine/placement/policy/validate.ts";
import { Store } from "../../../engine/protocol/gen/metapb.ts";
import { parseBundle } from "../../../server/pd-api/rule-json.ts";
import type { Deployment, Step } from "../../../sim/cluster/deployment.ts";
import type { DeploymentPlan, RuleSource } from "../../../sim/frontends/custom/read-deployment.ts";
import { keyReaderFor, withEncodedKeys } from "../../ctl/operate/rule-keys.ts";
import { parseJson, readBounded } from "./files.ts";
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
  const rules = plan.rules === undefined ? [] : await loadRules(plan.rules, directory, settings);
  const steps: Step[] = [];
  for (const step of plan.steps) {
    if (step.type !== "set-rules") steps.push(step);
    else steps.push({ ...step, rules: await loadRules(step.rules, directory, settings) });
  }
  const { stores, members, roundTripsMs, clientZone, regions, bounds } = plan;
  return {
    stores,
    members,
    roundTripsMs,
    clientZone,
    regions,
    bounds,
    store,
    placement,
    rules,
    steps,
    warnings: [...warnings, ...checkPlacement(plan, rules, settings)],
  };
}

/** Reads rule groups as `rutile ctl rule set` does. */
async function loadRules(
  { field, value }: RuleSource,
  directory: string,
  settings: Settings,
): Promise<readonly Bundle[]> {
  try {
    const content =
      typeof value === "string" ? parseJson(readBounded(resolve(directory, value))) : value;
    const keys = keyReaderFor(() => Promise.resolve(settings["key-type"] === "raw"));
    const groups = (await withEncodedKeys(content, keys)).map((one) => parseBundle(one, "group"));
    if (groups.length === 0 || groups.some(({ id }) => id === ""))
      throw new Error("each group of rules needs a group_id");
    return groups;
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
