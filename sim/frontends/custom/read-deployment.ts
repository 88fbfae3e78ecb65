/** Validates the fields of a scenario definition that describe a deployment. */
import { isRecord } from "../../base/plain-data.ts";
import {
  type Bounds,
  COUNT_BOUNDS,
  type Step,
  targetsOf,
  TIME_BOUNDS,
  type Topology,
} from "../../cluster/deployment.ts";
import { TIMEOUT_MS } from "../../runs/deployment/ctl.ts";
import {
  type Fields,
  invalid,
  readChoice,
  readDuration,
  readInteger,
  readObject,
  readString,
} from "./fields.ts";
import {
  addHost,
  type Layout,
  MAX_DEPLOYED_STORES,
  readLabels,
  readLayout,
  topologyOf,
} from "./read-topology.ts";

/** The path of a file, or the content that it would have. `field` names it in errors. */
export interface RuleSource {
  readonly field: string;
  readonly value: unknown;
}

/** A deployment whose files are not read yet. */
export interface DeploymentPlan extends Topology {
  readonly replicas: number | undefined;
  readonly config: { readonly store?: string; readonly pd?: string };
  readonly rules: RuleSource | undefined;
  readonly steps: readonly Step<RuleSource>[];
  readonly bounds: Bounds;
}

/** Any of these fields of `cluster` makes a scenario a deployment. */
export const DEPLOYMENT_FIELDS: readonly string[] = [
  "zones",
  "hosts",
  "roundTrips",
  "clientZone",
  "regions",
  "config",
  "rules",
];

const STEP_FIELDS = {
  "add-store": ["zone", "host", "labels"],
  "remove-store": ["target", "lost", "wait", "force"],
  restart: ["target", "for", "wait", "force"],
  "rolling-restart": ["for", "wait", "force"],
  "set-rules": ["rules", "wait", "force"],
} as const;
const STEP_TYPES = Object.keys(STEP_FIELDS) as readonly (keyof typeof STEP_FIELDS)[];
const MAX_STEPS = 100;
/** How long the manual's procedure waits for `may-stop`. */
const STOP_WAIT_MS = 600_000;

/** Undefined if the definition describes no deployment. */
export function readDeployment(
  { steps, bounds, settings }: Fields,
  cluster: Fields,
): DeploymentPlan | undefined {
  const given = [steps, bounds, ...DEPLOYMENT_FIELDS.map((name) => cluster[name])];
  if (given.every((value) => value === undefined)) return undefined;
  if (settings === "drawn")
    throw new TypeError('a deployment has its own settings; remove settings: "drawn"');
  const layout = readLayout(cluster);
  const started = layout.stores.length;
  const planned = readSteps(steps ?? [], layout);
  const topology = topologyOf(cluster, layout, started);
  for (const [i, step] of planned.entries()) {
    if (step.type === "remove-store") checkTarget(i, step, topology.stores);
    if (step.type === "restart") checkTarget(i, step, [...topology.stores, ...topology.members]);
  }
  const { replicas, rules } = cluster;
  const config = readObject("cluster.config", cluster["config"] ?? {}, ["store", "pd"]);
  return {
    ...topology,
    replicas:
      replicas === undefined ? undefined : readInteger("cluster.replicas", replicas, 1, started),
    config: Object.fromEntries(
      Object.entries(config)
        .filter(([, path]) => path !== undefined)
        .map(([name, path]) => [name, readString(`cluster.config.${name}`, path)]),
    ),
    rules: rules === undefined ? undefined : readRuleSource("cluster.rules", rules),
    steps: planned,
    bounds: readBounds(bounds ?? {}, topology),
  };
}

function readSteps(value: unknown, layout: Layout): Step<RuleSource>[] {
  if (!Array.isArray(value) || value.length > MAX_STEPS)
    return invalid("steps", `a list of at most ${MAX_STEPS} steps`, value);
  return value.map((one: unknown, i): Step<RuleSource> => {
    const path = `steps[${i}]`;
    const type = readChoice(`${path}.type`, readObject(path, one)["type"], STEP_TYPES);
    const fields = readObject(path, one, ["type", "at", ...STEP_FIELDS[type]]);
    const atMs = readDuration(`${path}.at`, fields["at"], 0);
    const flag = (name: string): boolean =>
      readChoice(`${path}.${name}`, fields[name] ?? false, [true, false]);
    const time = (name: string, usualMs: number): number =>
      fields[name] === undefined ? usualMs : readDuration(`${path}.${name}`, fields[name], 0);
    const waitMs = time("wait", type.endsWith("restart") ? STOP_WAIT_MS : TIMEOUT_MS);
    const common = { atMs, waitMs, isForced: flag("force") };
    if (type === "add-store") return { type, ...common, ...addStore(path, fields, layout) };
    if (type === "set-rules") {
      const rules = readRuleSource(`${path}.rules`, fields["rules"]);
      const file = typeof rules.value === "string" ? ` of ${rules.value}` : "";
      return { type, ...common, rules, text: `set the rules${file}` };
    }
    const downMs = time("for", 2000);
    if (type === "rolling-restart")
      return { type, ...common, downMs, text: "restart all hosts in turn" };
    const target = readString(`${path}.target`, fields["target"]);
    if (type === "restart") return { type, ...common, target, downMs, text: `restart ${target}` };
    return { type, ...common, target, isLost: flag("lost"), text: `remove ${target}` };
  });
}

/** The store joins the host that the step names, if that exists. Otherwise it has a new host. */
function addStore(
  path: string,
  { zone, host: name, labels }: Fields,
  layout: Layout,
): { readonly target: string; readonly text: string } {
  const zones = [...layout.zones.keys()];
  const given = name === undefined ? undefined : readString(`${path}.host`, name);
  const known = layout.hosts.find((one) => one.name === given);
  if (zones.length === 0 && zone !== undefined)
    throw new TypeError(`${path}.zone needs cluster.zones`);
  if (known !== undefined && (labels !== undefined || (zone ?? known.zone) !== known.zone))
    throw new TypeError(`${path}: host ${given} exists, so remove "zone" and "labels"`);
  const place = (): string | undefined =>
    zones.length === 0 ? undefined : readChoice(`${path}.zone`, zone, zones);
  const host = known ?? addHost(path, layout, place(), given, readLabels(`${path}.labels`, labels));
  if (layout.stores.push(host) > MAX_DEPLOYED_STORES)
    throw new TypeError(`${path}: a cluster can have at most ${MAX_DEPLOYED_STORES} stores`);
  const target = `store ${layout.stores.length}`;
  return { target, text: `add ${target} on host ${host.name}` };
}

function checkTarget(
  i: number,
  { target }: { readonly target: string },
  servers: Topology["stores"],
): void {
  const targets = [...new Set(servers.flatMap(targetsOf))];
  readChoice(`steps[${i}].target`, target, targets.sort());
}

const readRuleSource = (field: string, value: unknown): RuleSource =>
  typeof value === "string" || isRecord(value) || Array.isArray(value)
    ? { field, value }
    : invalid(field, "the path of a file for `rutile ctl rule set`, or its content", value);

function readSurvives(value: unknown, levels: readonly string[]): Bounds["survives"] {
  const path = "bounds.survives";
  if (!isRecord(value)) {
    const level = readChoice(path, value, levels);
    return { start: level, end: level };
  }
  return Object.fromEntries(
    Object.entries(readObject(path, value, ["start", "end"]))
      .filter(([, level]) => level !== undefined)
      .map(([when, level]) => [when, readChoice(`${path}.${when}`, level, levels)]),
  );
}

function readBounds(value: unknown, { stores }: Topology): Bounds {
  const labels = stores.flatMap((one) => one.labels.map(({ key }) => key));
  const levels = [...new Set(["node", ...labels])].filter((key) => !key.startsWith("rutile-"));
  const read = (name: string, bound: unknown): Bounds[keyof Bounds] => {
    if (name === "survives") return readSurvives(bound, levels);
    return COUNT_BOUNDS.some((one) => one === name)
      ? readInteger(`bounds.${name}`, bound, 0, 1_000_000)
      : readDuration(`bounds.${name}`, bound, 0);
  };
  return Object.fromEntries(
    Object.entries(readObject("bounds", value, [...TIME_BOUNDS, ...COUNT_BOUNDS, "survives"]))
      .filter(([, bound]) => bound !== undefined)
      .map(([name, bound]) => [name, read(name, bound)]),
  );
}
