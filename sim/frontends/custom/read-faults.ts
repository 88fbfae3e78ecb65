/** Validates the `faults` of a scenario definition. */
import { type FaultRule, ROLES, RULE_TYPES } from "../../faults/rules.ts";
import { CERTAIN } from "../../base/random.ts";
import { FAULT_NAMES } from "../proptest/faults.ts";
import { faultsOf } from "../proptest/timed-faults.ts";
import {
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
import { serversOf, targetsOf, type Topology } from "../../cluster/deployment.ts";
import { FOREVER_US } from "../../faults/definition.ts";

/** What a fault may refer to. */
export interface FaultScope {
  readonly nodes: Readonly<Record<string, number>>;
  readonly durationMs: number;
  readonly hasCustomClients: boolean;
  /** Undefined unless the scenario is a deployment. */
  readonly topology?: Topology | undefined;
}

const MAX_FAULTS = 1000;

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

function readRule(path: string, value: unknown, scope: FaultScope): FaultRule {
  const type = readChoice(`${path}.type`, readObject(path, value)["type"], RULE_TYPES);
  const own = type === "clock-jump" ? ["by"] : type === "slow-disk" ? ["for", "factor"] : ["for"];
  const fields = readObject(path, value, ["type", "target", "at", "every", "probability", ...own]);
  const {
    target = "store",
    at,
    every,
    probability = 1,
    for: lasts = ["500ms", "3s"],
    by,
    factor = 100,
  } = fields;
  const repeats = at === undefined;
  if (!repeats && every !== undefined) throw new TypeError(`${path} has both "at" and "every"`);
  const delay = repeats
    ? readRange(`${path}.every`, every ?? ["2s", "6s"])
    : readRange(`${path}.at`, at, 0);
  if (delay[0] >= scope.durationMs && (at ?? every) !== undefined) {
    invalid(
      `${path}.${repeats ? "every" : "at"}`,
      `less than the duration (${scope.durationMs / 1000}s)`,
      at ?? every,
    );
  }
  const isForever = lasts === "forever";
  if (isForever && scope.topology === undefined) throw needsDeployment(`${path}.for: "forever"`);
  if (isForever && repeats) throw new TypeError(`${path} lasts forever, so it needs "at"`);
  const targets: readonly unknown[] = Array.isArray(target) ? target : [target];
  if (targets.length === 0) invalid(`${path}.target`, "at least one node", target);
  return {
    type,
    targets: targets.map((one) => readTarget(`${path}.target`, one, type, scope)),
    delay,
    repeats,
    lasts: isForever ? [FOREVER_US / 1000, FOREVER_US / 1000] : readRange(`${path}.for`, lasts),
    ...(isForever && { isForever }),
    chance: readProbability(`${path}.probability`, probability),
    amount:
      type === "clock-jump"
        ? readDuration(`${path}.by`, by, -MAX_DURATION_MS)
        : readInteger(`${path}.factor`, factor, 2, 10_000),
  };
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
    const places = [
      ...new Set(serversOf(scope.topology).flatMap((one) => targetsOf(one).slice(1))),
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
