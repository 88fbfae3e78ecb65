/** Validates the `faults` of a scenario definition. */
import { ROLES, RULE_TYPES } from "../../faults/rule-events.ts";
import type { FaultRule } from "../../faults/rules.ts";
import { CERTAIN } from "../../base/random.ts";
import { FAULT_NAMES } from "../proptest/faults.ts";
import { faultsOf } from "../proptest/timed-faults.ts";
import {
  type Fields,
  invalid,
  MAX_DURATION_MS,
  readChoice,
  readDuration,
  readInteger,
  readObject,
  readProbability,
  readRange,
  readString,
} from "./fields.ts";
import type { Fault } from "../../faults/fault-event.ts";
import type { DeploymentPlan } from "./read-deployment.ts";
import { namesAt, serversOf, targetsOf } from "../../cluster/deployment.ts";
import { FOREVER_US } from "../../faults/definition.ts";

/** What a fault may refer to. */
export interface FaultScope {
  readonly nodes: Readonly<Record<string, number>>;
  readonly hasCustomClients: boolean;
  /** Undefined unless the scenario is a deployment. */
  readonly topology?: DeploymentPlan | undefined;
}

const MAX_FAULTS = 1000;
const MAX_LINK_DELAY_MS = 5000;
/** In millionths. Beyond it TCP carries next to nothing, which `cut-link` stands for. */
const MAX_LOSS = 500_000;

const OWN_FIELDS: Partial<Record<FaultRule["type"], readonly string[]>> = {
  "clock-jump": ["by"],
  "slow-disk": ["for", "factor"],
  "slow-link": ["for", "delay", "loss"],
};

export function readFaults(
  value: unknown,
  scope: FaultScope,
): { faults: Fault[]; faultRules: FaultRule[] } {
  if (!Array.isArray(value) || value.length > MAX_FAULTS) {
    return invalid("faults", `a list of at most ${MAX_FAULTS} faults`, value);
  }
  const faults: Fault[] = [];
  const faultRules: FaultRule[] = [];
  for (const [i, one] of value.entries()) {
    const path = `faults[${i}]`;
    if (one === "process-crashes" && !scope.hasCustomClients) {
      throw new TypeError(`${path}: only clients that run workload.operations can crash`);
    }
    if (typeof one !== "string") faultRules.push(readRule(path, one, scope));
    else faults.push(...faultsOf([readChoice(path, one, FAULT_NAMES)], CERTAIN));
  }
  return { faults, faultRules };
}

/** Refuses an `every` that lets its fault never happen. `value` is what `readFaults` has read. */
export function checkIntervals(
  value: unknown,
  rules: readonly FaultRule[],
  durationMs: number,
): void {
  const objects = (value as readonly (string | Fields)[]).filter((one) => typeof one !== "string");
  for (const [i, { every }] of objects.entries()) {
    const { field, delay } = rules[i]!;
    if (every !== undefined && delay[0] >= durationMs)
      invalid(`${field}.every`, `less than the duration (${durationMs / 1000}s)`, every);
  }
}

function readRule(path: string, value: unknown, scope: FaultScope): FaultRule {
  const type = readChoice(`${path}.type`, readObject(path, value)["type"], RULE_TYPES);
  const own = OWN_FIELDS[type] ?? ["for"];
  const fields = readObject(path, value, ["type", "target", "at", "every", "probability", ...own]);
  const { target = "store", at, every, probability = 1, for: lasts = ["500ms", "3s"] } = fields;
  const repeats = at === undefined;
  if (!repeats && every !== undefined) throw new TypeError(`${path} has both "at" and "every"`);
  const delay = repeats
    ? readRange(`${path}.every`, every ?? ["2s", "6s"])
    : readRange(`${path}.at`, at, 0);
  const isForever = lasts === "forever";
  if (isForever && scope.topology === undefined) throw needsDeployment(`${path}.for: "forever"`);
  if (isForever && repeats) throw new TypeError(`${path} lasts forever, so it needs "at"`);
  const targets: readonly unknown[] = Array.isArray(target) ? target : [target];
  if (targets.length === 0) invalid(`${path}.target`, "at least one node", target);
  const rule: FaultRule = {
    type,
    targets: type.endsWith("-link")
      ? readZones(`${path}.target`, fields["target"], type, scope)
      : targets.map((one) => readTarget(`${path}.target`, one, type, scope)),
    delay,
    repeats,
    lasts: isForever ? [FOREVER_US / 1000, FOREVER_US / 1000] : readRange(`${path}.for`, lasts),
    ...(isForever && { isForever }),
    isHeld: !repeats,
    field: path,
    chance: readProbability(`${path}.probability`, probability),
    ...readAmounts(path, type, fields),
  };
  if (!repeats && scope.topology !== undefined) checkPresence(rule, scope.topology);
  return rule;
}

function readAmounts(
  path: string,
  type: FaultRule["type"],
  { by, factor = 100, delay = "0ms", loss = 0 }: Fields,
): Pick<FaultRule, "amount" | "loss"> {
  if (type === "clock-jump") return { amount: readDuration(`${path}.by`, by, -MAX_DURATION_MS) };
  if (type !== "slow-link") return { amount: readInteger(`${path}.factor`, factor, 2, 10_000) };
  const amount = readDuration(`${path}.delay`, delay, 0);
  const lost = readProbability(`${path}.loss`, loss);
  if (amount > MAX_LINK_DELAY_MS) invalid(`${path}.delay`, "at most 5s", delay);
  if (lost > MAX_LOSS) invalid(`${path}.loss`, 'at most 0.5 (use "cut-link" for more)', loss);
  if (amount + lost === 0) throw new TypeError(`${path} needs a "delay", a "loss" or both`);
  return { amount, loss: lost };
}

/** Refuses a fault that may begin before its target has a server. */
function checkPresence({ type, targets, delay, field }: FaultRule, plan: DeploymentPlan): void {
  if (type.endsWith("-link")) return;
  const addedMs = (name: string): number =>
    plan.steps.find((step) => step.type === "add-store" && step.target === name)?.atMs ?? 0;
  for (const target of targets) {
    const fromMs = Math.min(...namesAt(plan, target).map(addedMs));
    if (fromMs !== Infinity && delay[0] < fromMs)
      throw new TypeError(
        `${field} may begin at ${delay[0] / 1000}s, but ${target} is added only at ${fromMs / 1000}s; change "at"`,
      );
  }
}

/** The zones that have servers or clients. */
const zonesOf = (plan: DeploymentPlan): readonly string[] =>
  [...new Set([...serversOf(plan).flatMap(({ zone }) => zone ?? []), ...plan.clientZones])].map(
    (zone) => `zone ${zone}`,
  );

/** The two ends of a link. For `slow-link`, one zone stands for its links to all others. */
function readZones(
  path: string,
  value: unknown,
  type: FaultRule["type"],
  { topology }: FaultScope,
): readonly string[] {
  const zones = topology === undefined ? [] : zonesOf(topology);
  if (zones.length < 2) throw new TypeError(`${path}: "${type}" needs two cluster.zones or more`);
  const ends: readonly unknown[] = Array.isArray(value) ? value : [value];
  const isOne = ends.length === 1 && type === "slow-link" && value !== undefined;
  if (!isOne && (ends.length !== 2 || (ends[0] === ends[1] && ends[0] !== "zone")))
    invalid(path, `two different zones, as in ${JSON.stringify(zones.slice(0, 2))}`, value);
  return ends.map((one) => readChoice(path, one, ["zone", ...zones]));
}

const needsDeployment = (what: string): TypeError =>
  new TypeError(`${what} needs a deployment; add cluster.zones or cluster.hosts`);

function readTarget(
  path: string,
  value: unknown,
  type: FaultRule["type"],
  scope: FaultScope,
): string {
  const target = readString(path, value);
  if (/^(host|zone)\b/.test(target)) {
    if (scope.topology === undefined) throw needsDeployment(`${path}: ${JSON.stringify(target)}`);
    const served = serversOf(scope.topology).flatMap((one) => targetsOf(one).slice(1));
    const places = [
      ...new Set([...served, ...(type === "partition" ? zonesOf(scope.topology) : [])]),
    ];
    const kinds = new Set(places.map((place) => place.split(" ")[0]!));
    return readChoice(path, target, [...kinds, ...places].sort());
  }
  const [, kind = target, number] = /^(store|pd|client) ?([1-9]\d*)$/.exec(target) ?? [];
  if (!ROLES.includes(kind))
    invalid(path, `a node such as "store 2", or one of ${ROLES.join(", ")}`, value);
  if (kind === "client" && type !== "pause" && type !== "partition") {
    if (type.endsWith("-disk")) invalid(path, "a server (clients have no disk)", value);
    if (!scope.hasCustomClients)
      invalid(path, "a server (built-in clients can only be paused or partitioned)", value);
  }
  if (number === undefined) return target;
  const count = scope.nodes[kind] ?? 0;
  if (Number(number) > count) invalid(path, `from "${kind} 1" to "${kind} ${count}"`, value);
  return kind === "client" ? `client${number}` : `${kind} ${number}`;
}
