/** The scenario that comes of a simulation's options. */
import { CERTAIN } from "../../base/random.ts";
import { CHECKERS } from "../../checkers/registry.ts";
import { watchMessageVariants } from "../../checkers/variants/messages.ts";
import { watchStepVariants } from "../../checkers/variants/steps.ts";
import { USER_KNOBS } from "../../runs/knobs.ts";
import type { Scenario } from "../../runs/scenario.ts";
import { NO_WORKLOAD } from "../../workloads/spec.ts";
import { FAULT_NAMES } from "./faults.ts";
import { type CompleteOptions, RECOVERY_MS } from "./options.ts";
import { DATA_CHECKERS, testsOnlyProgram } from "./single-store.ts";
import { faultsOf } from "./timed-faults.ts";

/** The chance that a fault is part of a seed, in millionths. */
const DRAWN_CHANCE = 250_000;

/** Most events of a small program are periodic work, so these are not drawn from their extremes. */
const PERIODS = {
  tickMs: 100,
  heartbeatMs: 300,
  resolveMs: 1000,
  pollMs: 3000,
  regionHeartbeatMs: 3000,
  storeHeartbeatMs: 2000,
  windowMs: 3000,
  spaceCheckMs: 10_000,
} as const;

/**
 * Checkers that try the engine on inputs that the run does not have, and so say nothing about the
 * run.
 */
const FUZZERS = new Set([watchMessageVariants, watchStepVariants]);

/** No client but the user's own. */
export const scenarioOf = (options: CompleteOptions): Scenario => ({
  name: "simulation",
  summary: "a user's own code",
  cluster: {
    stores: [options.stores],
    members: [options.members],
    replicas: [options.replicas],
  },
  workload: NO_WORKLOAD,
  faults:
    options.faults === "drawn"
      ? faultsOf(FAULT_NAMES, DRAWN_CHANCE)
      : faultsOf(options.faults, CERTAIN),
  network: options.settings === "usual" ? "calm" : "any",
  safetyMs: options.limitMs,
  livenessMs: RECOVERY_MS,
  settings: options.settings,
  extreme: [],
  checkers: testsOnlyProgram(options)
    ? DATA_CHECKERS
    : CHECKERS.filter((watch) => !FUZZERS.has(watch)),
  knobs: { ...USER_KNOBS, ...PERIODS },
});
