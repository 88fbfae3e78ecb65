/** What a simulation of a user's code may be told. */
import { problemOfSchedule } from "../../runs/schedule-file.ts";
import { type Schedule, WHOLE } from "../../base/decisions/schedule.ts";
import { ALL_CALL_FAULTS, FAULT_NAMES, type AnyFaultName } from "./faults.ts";
import { testsOnlyProgram } from "./single-store.ts";
import { isKeyspaceName, KEYSPACE_NAME_RULE } from "../../../engine/base/keyspace.ts";

export interface SimulationOptions {
  /** Determines all random choices. The same seed, code and options give the same run. */
  readonly seed?: number | string | undefined;
  /**
   * The faults of every run. With `drawn`, the default, each seed chooses some of `FAULT_NAMES`,
   * because many at once mask each other.
   */
  readonly faults?: readonly AnyFaultName[] | "drawn" | undefined;
  /** The number of stores. If it is 1, a greater `replicas` raises it. Default: 3. */
  readonly stores?: number | undefined;
  /** Members of the placement driver: 1 or 3. Default: 3. */
  readonly members?: 1 | 3 | undefined;
  /** Replicas of each region. Default: 3, or the number of stores if that is less. */
  readonly replicas?: number | undefined;
  /**
   * `usual`: the network is calm and the engine's settings are those of real clusters. `drawn`:
   * seeds may have bad networks and settings at their extremes, such as memtables of 2 KB. Default:
   * `drawn`.
   */
  readonly settings?: "usual" | "drawn" | undefined;
  /**
   * Whether raw keys can expire. The cluster then refuses transactions, as TiKV does. Default:
   * false.
   */
  readonly ttl?: boolean | undefined;
  /**
   * Runs the cluster with API version 2 and these keyspaces, so with TTL and transactions together.
   * A process's `raw` and `txn` use the first.
   */
  readonly keyspace?: string | readonly string[] | undefined;
  /** Most processes that the code may start beside its first one. Default: 8. */
  readonly processes?: number | undefined;
  /**
   * Virtual milliseconds that the code may take, sleeps included. The waiting that faults at calls
   * cause does not count. Default: 600,000.
   */
  readonly limitMs?: number | undefined;
  /** The `schedule` of a `SimulationError`. Its faults replace those that the seed would draw. */
  readonly schedule?: Schedule | undefined;
}

export type CompleteOptions = {
  readonly [Name in keyof SimulationOptions]-?: Exclude<SimulationOptions[Name], undefined>;
};

/** As they are where nothing is given. */
export const DEFAULTS: CompleteOptions = {
  seed: 1,
  faults: "drawn",
  stores: 3,
  members: 3,
  replicas: 3,
  settings: "drawn",
  ttl: false,
  keyspace: [],
  processes: 8,
  limitMs: 600_000,
  schedule: WHOLE,
};

/** All options; what is undefined is not given. */
export function completed(options: SimulationOptions): CompleteOptions {
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  const whole = { ...DEFAULTS, ...(Object.fromEntries(given) as Partial<CompleteOptions>) };
  const replicas = options.replicas ?? Math.min(DEFAULTS.replicas, whole.stores);
  // A test may add `replicas` to a generated scenario, which often has one store.
  return {
    ...whole,
    faults: withAimedCrashes(whole),
    replicas,
    stores: whole.stores === 1 && replicas > 1 ? replicas : whole.stores,
  };
}

/**
 * Stands for `call-crashes` in generated scenarios, because tests ask for `process-crashes` to
 * learn whether a process may crash. The repeated name tells it from a list that wants both kinds.
 */
export const AIMED_CRASHES: readonly AnyFaultName[] = [
  "call-crashes",
  "process-crashes",
  "call-crashes",
];

function withAimedCrashes(options: CompleteOptions): CompleteOptions["faults"] {
  const given = options.faults;
  if (!Array.isArray(given) || !String(given).includes(String(AIMED_CRASHES))) return given;
  const faults = (given as readonly AnyFaultName[]).toSpliced(given.indexOf("process-crashes"), 1);
  return testsOnlyProgram({ ...options, faults }) ? faults : given;
}

/** What is wrong with them, in a line, if anything is. */
export function problemOf(options: CompleteOptions): string | undefined {
  const { faults, stores, members, replicas, settings, ttl, processes, limitMs } = options;
  return (
    problemOfFaults(faults) ??
    whole("stores", stores, 1, 9) ??
    oneOf("members", members, [1, 3]) ??
    whole("replicas", replicas, 1, stores) ??
    oneOf("settings", settings, ["usual", "drawn"]) ??
    oneOf("ttl", ttl, [true, false]) ??
    problemOfKeyspace(options.keyspace) ??
    whole("processes", processes, 0, 100) ??
    whole("limitMs", limitMs, 1, 86_400_000) ??
    problemOfGiven(options.schedule)
  );
}

const problemOfKeyspace = (keyspace: SimulationOptions["keyspace"]): string | undefined =>
  [keyspace].flat().every(isKeyspaceName)
    ? undefined
    : `keyspace must be a name of ${KEYSPACE_NAME_RULE}, or a list of such names, not ${String(keyspace)}`;

function problemOfFaults(faults: SimulationOptions["faults"]): string | undefined {
  if (faults === "drawn") return undefined;
  if (!Array.isArray(faults)) return `faults must be "drawn" or a list, not ${String(faults)}`;
  const names = [...FAULT_NAMES, ...ALL_CALL_FAULTS];
  const unknown = (faults as readonly AnyFaultName[]).find((name) => !names.includes(name));
  if (unknown === undefined) return undefined;
  if (typeof unknown === "object")
    return `faults must be names, and ${JSON.stringify(unknown)} belongs in defineScenario(); the names are ${names.join(", ")}`;
  return `there is no fault ${unknown}; there are ${names.join(", ")}`;
}

/** A given schedule may have been copied by hand, so it is validated as a schedule file is. */
function problemOfGiven(schedule: Schedule): string | undefined {
  const problem = problemOfSchedule(schedule);
  return problem && `schedule is invalid: ${problem}`;
}

const whole = (name: string, value: number, least: number, most: number): string | undefined =>
  Number.isInteger(value) && value >= least && value <= most
    ? undefined
    : `${name} must be a whole number from ${least} to ${most}, not ${value}`;

const oneOf = <T>(name: string, value: T, choices: readonly T[]): string | undefined =>
  choices.includes(value)
    ? undefined
    : `${name} must be ${choices.join(" or ")}, not ${String(value)}`;

/** Virtual milliseconds in which a cluster without faults must have recovered from them. */
export const RECOVERY_MS = 60_000;
