/** Generated calls of the client library, judged by its specification (`sim/specification/`). */
import type { FaultRule } from "../sim/faults/rules.ts";
import { divided } from "../sim/runs/run-length.ts";
import type { Scenario, Variant } from "../sim/runs/scenario.ts";
import { CHANCE } from "./common.ts";
import { swarmTransactions } from "./swarm.ts";

/** Nothing but a listed fault delays a call. */
const BOUNDED = {
  faults: [],
  network: "calm",
  settings: "usual",
  extreme: [],
  knobs: { productionTimers: true },
  buggify: false,
  hasSmallLimits: false,
} as const;

const FAILURES: readonly Pick<FaultRule, "type" | "amount">[] = [
  { type: "power-loss" },
  { type: "pause" },
  { type: "partition" },
  { type: "full-disk" },
  { type: "slow-disk", amount: 100_000 },
];

/** One server fails for longer than a call may take. */
const failover = (failure: (typeof FAILURES)[number], target: string): Variant => ({
  name: `${failure.type} of ${target}`,
  weight: 1,
  change: (scenario) => ({
    ...scenario,
    ...BOUNDED,
    cluster: { stores: [3], members: [target === "leader" ? 1 : 3], replicas: [3] },
    workload: {
      callers: ["calls", "own keys", "own keys", "own keys", "splits"],
      hasBounds: true,
      thinkMs: 100,
    },
    faultRules: [
      {
        ...failure,
        targets: [target],
        delay: [5000, 7000],
        repeats: false,
        lasts: [20_000, 20_000],
        chance: CHANCE,
      },
    ],
    safetyMs: 23_000,
  }),
});

/** Short timeouts and brief faults, so that most events belong to calls. */
const DENSE: Variant = {
  name: "dense",
  weight: 35,
  change: (scenario) => ({
    ...scenario,
    workload: {
      ...scenario.workload,
      callers: [...scenario.workload.callers!, "calls", "calls", "calls", "calls"],
    },
    faults: scenario.faults.map((fault) => ({
      ...fault,
      every: divided(fault.every, 2),
      lasts: divided(fault.lasts, 20),
    })),
    knobs: { tickMs: 40, heartbeatMs: 80, electionMs: 320, turnUs: 20, turnDelayUs: 20 },
    network: "calm",
    safetyMs: 4000,
    length: "short",
  }),
};

/** Backups, flashbacks, imports and shared locks beside the calls. */
const COPIES: Variant = {
  name: "copies",
  weight: 15,
  change: (scenario) => ({
    ...DENSE.change(scenario),
    workload: {
      ...scenario.workload,
      callers: ["calls", "splits"],
      applications: ["expiry", "expiry", "expiry", "shared keys", "shared keys"],
      thinkMs: 50,
    },
  }),
};

/** Raw writes to the other column families would destroy the records of transactions. */
const RAW: Variant = {
  name: "raw",
  weight: 8,
  change: (scenario) => ({ ...scenario, workload: { rawCallers: 4, thinkMs: 20 }, safetyMs: 6000 }),
};

export const specification: Scenario = {
  name: "specification",
  summary: "generated calls with every option under any faults, judged by the manual alone",
  cluster: { stores: [1, 3, 3, 3, 4], members: [1, 1, 3], replicas: [3] },
  workload: {
    callers: ["calls", "calls", "calls", "calls", "watches", "splits"],
    collectors: 1,
    lifeTimesMs: [1000, 4000, 600_000],
    thinkMs: 10,
  },
  faults: swarmTransactions.faults.filter((fault) => fault.type !== "retry"),
  network: "any",
  safetyMs: 10_000,
  livenessMs: 60_000,
  settings: "drawn",
  extreme: [],
  buggify: true,
  requestPath: 500_000,
  hasSmallLimits: true,
  bursts: { maxEvents: 20_000 },
  variants: [
    { name: "", weight: 15, change: (scenario) => scenario },
    DENSE,
    COPIES,
    RAW,
    ...["leader", "pd leader"].flatMap((target) => FAILURES.map((one) => failover(one, target))),
  ],
};

export const hotKeys: Scenario = {
  ...specification,
  ...BOUNDED,
  name: "hot-keys",
  summary: "the same calls without faults: concurrent updates of one key need at most two runs",
  cluster: { stores: [1, 3], members: [1], replicas: [3] },
  workload: { callers: ["calls", "calls", "calls", "watches"], hasBounds: true, thinkMs: 5 },
  safetyMs: 2500,
  variants: undefined,
};
