/** Validates a scenario definition and turns it into a scenario that the simulator runs. */
import { WORKLOAD } from "../../scenarios/common.ts";
import { isRecord } from "../../sim/base/plain-data.ts";
import type { BuiltInWorkload } from "../../sim/frontends/custom/definition.ts";
import { type Program, ProgramDriver } from "../../sim/frontends/custom/driver.ts";
import {
  type Fields,
  readChoice,
  readDuration,
  readFunction,
  readInteger,
  readObject,
  readString,
} from "../../sim/frontends/custom/fields.ts";
import { checkDuration, defaultDurationMs } from "../../sim/frontends/custom/duration.ts";
import { checkIntervals, readFaults } from "../../sim/frontends/custom/read-faults.ts";
import type { Scenario } from "../../sim/runs/scenario.ts";
import { Guard } from "../guard.ts";
import { Review } from "../report/review.ts";
import type { Plugins } from "../../sim/kernel/machines/plugins.ts";
import { validatePlugin } from "../../server/plugins/validate.ts";
import { USER_KNOBS } from "../../sim/runs/knobs.ts";
import { NO_WORKLOAD, type Workload } from "../../sim/workloads/spec.ts";
import { MAX_STORES } from "../../sim/runs/supported-options.ts";
import {
  DEPLOYMENT_FIELDS,
  type DeploymentPlan,
  readDeployment,
} from "../../sim/frontends/custom/read-deployment.ts";
import { MAX_MEMBERS } from "../../sim/frontends/custom/read-topology.ts";

const MAX_CLIENTS = 100;

const FIELDS = [
  "name",
  "summary",
  "cluster",
  "duration",
  "recovery",
  "settings",
  "faults",
  "state",
  "workload",
  "invariants",
  "plugins",
  "steps",
  "bounds",
];

/** A result with a `plan` can run only once the host has read the plan's files. */
export function compileScenario(
  definition: unknown,
): Scenario & { readonly plan?: DeploymentPlan } {
  const fields = readObject("", definition, FIELDS);
  const {
    name = "custom",
    summary = "a custom scenario",
    cluster = {},
    duration,
    faults = [],
  } = fields;
  const shape = readObject("cluster", cluster, [
    "stores",
    "members",
    "replicas",
    ...DEPLOYMENT_FIELDS,
  ]);
  const settings = readChoice("settings", fields["settings"] ?? "usual", ["usual", "drawn"]);
  const plan = readDeployment(fields, shape);
  const stores =
    plan?.stores.length ?? readInteger("cluster.stores", shape["stores"] ?? 3, 1, MAX_STORES);
  const members =
    plan?.members.length ?? readInteger("cluster.members", shape["members"] ?? 3, 1, MAX_MEMBERS);
  // The simulator caps the default at the number of stores.
  const replicas =
    shape["replicas"] === undefined
      ? 3
      : readInteger("cluster.replicas", shape["replicas"], 1, stores);
  const { clients, ...load } = readWorkload(fields);
  const nodes = { store: stores, pd: members, client: clients };
  const hasCustomClients = load.driver !== undefined;
  const planned = readFaults(faults, { nodes, hasCustomClients, topology: plan });
  const durationMs =
    duration === undefined
      ? defaultDurationMs(planned.faultRules, plan)
      : readDuration("duration", duration);
  checkDuration("duration", durationMs, planned.faultRules, plan?.steps ?? []);
  checkIntervals(faults, planned.faultRules, durationMs);
  return {
    name: readString("name", name),
    summary: readString("summary", summary),
    cluster: { stores: [stores], members: [members], replicas: [replicas] },
    ...load,
    plugins: readPlugins(fields["plugins"] ?? {}),
    ...planned,
    network: settings === "usual" ? "calm" : "any",
    safetyMs: durationMs,
    livenessMs: readDuration("recovery", fields["recovery"] ?? (plan ? "10m" : "60s")),
    settings,
    extreme: [],
    knobs: USER_KNOBS,
    ...(plan && { plan, awaitsSteps: duration === undefined }),
  };
}

function readWorkload(
  definition: Fields,
): Pick<Scenario, "workload" | "driver"> & { readonly clients: number } {
  const { workload: given = "registers" } = definition;
  const value = typeof given === "string" ? { type: given } : readObject("workload", given);
  const isBuiltIn = "type" in value;
  const own = isBuiltIn ? [] : ["setup", "operations", "ambient"];
  const workload = readObject("workload", value, ["type", "clients", "interval", ...own]);
  const clients = readInteger("workload.clients", workload["clients"] ?? 3, 1, MAX_CLIENTS);
  const intervalMs = readDuration("workload.interval", workload["interval"] ?? "200ms");
  if (isBuiltIn) {
    const extra = ["state", "invariants"].find((field) => definition[field] !== undefined);
    if (extra !== undefined)
      throw new TypeError(
        `${extra} needs workload.operations; built-in workloads have their own checkers`,
      );
    const path = typeof given === "string" ? "workload" : "workload.type";
    const type = readChoice(path, workload["type"], ["registers", "bank", "isolation"]);
    return {
      clients,
      workload: { ...NO_WORKLOAD, ...builtIn(type, clients), thinkMs: intervalMs },
    };
  }
  const ambient = readChoice("workload.ambient", workload["ambient"] ?? "refuse", [
    "refuse",
    "simulate",
  ]);
  const program: Program = {
    clients,
    intervalMs,
    state: readFunction("state", definition["state"] ?? (() => undefined)),
    setup: readFunction("workload.setup", workload["setup"] ?? (() => undefined)),
    operations: readOperations(workload["operations"]),
    invariants: readInvariants(definition["invariants"] ?? {}),
  };
  return {
    clients,
    workload: NO_WORKLOAD,
    driver: () => {
      const guard = new Guard(ambient);
      return new ProgramDriver(program, guard, new Review(guard, undefined));
    },
  };
}

function builtIn(type: BuiltInWorkload, clients: number): Partial<Workload> {
  const { mix, replicaReads, splits } = WORKLOAD;
  if (type === "registers") return { registers: clients, mix, replicaReads };
  return type === "bank" ? { bank: clients, splits } : { recorded: clients, splits };
}

function readOperations(value: unknown): Program["operations"] {
  const entries = Object.entries(readObject("workload.operations", value ?? {}));
  if (entries.length === 0)
    throw new TypeError("workload needs a type, or at least one function in workload.operations");
  return entries.map(([name, one]) => {
    const path = `workload.operations.${name}`;
    if (!isRecord(one)) return [1, { name, run: readFunction(path, one) }];
    const { weight, run } = readObject(path, one, ["weight", "run"]);
    return [
      readInteger(`${path}.weight`, weight, 1, 1_000_000),
      { name, run: readFunction(`${path}.run`, run) },
    ];
  });
}

const readInvariants = (value: unknown): Program["invariants"] =>
  Object.entries(readObject("invariants", value)).map(([name, one]) => {
    const path = `invariants.${name}`;
    if (!isRecord(one)) return { name, run: readFunction(path, one), everyMs: undefined };
    const { every, check } = readObject(path, one, ["every", "check"]);
    return {
      name,
      run: readFunction(`${path}.check`, check),
      everyMs: readDuration(`${path}.every`, every),
    };
  });

const readPlugins = (value: unknown): Plugins =>
  new Map(
    Object.entries(readObject("plugins", value)).map(([name, one]) => [
      name,
      validatePlugin(`plugins.${name}`, one as object),
    ]),
  );
