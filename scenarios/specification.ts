/** Generated calls of the client library, judged by its specification (`sim/specification/`). */
import { divided } from "../sim/runs/run-length.ts";
import type { Scenario, Variant } from "../sim/runs/scenario.ts";
import { MAX_ENTRY_BYTES } from "../sim/specification/extreme-calls.ts";
import { BOUNDED, OUTAGES } from "./outages.ts";
import { swarmTransactions } from "./swarm.ts";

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
    knobs: {
      storeHeartbeatMs: 300,
      regionHeartbeatMs: 300,
      tickMs: 40,
      heartbeatMs: 80,
      electionMs: 320,
      turnUs: 20,
      turnDelayUs: 20,
    },
    bursts: { maxEvents: 16_000, lengthsMs: [200, 500, 1000], operations: 40 },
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
  change: (scenario) => ({
    ...DENSE.change(scenario),
    workload: { rawCallers: 4, rawRegisters: 3, thinkMs: 20 },
  }),
};

export const specification: Scenario = {
  name: "specification",
  summary: "generated calls with every option under any faults, judged by the manual alone",
  weight: 12,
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
  features: ["planned stops"],
  bursts: { maxEvents: 20_000 },
  variants: [
    { name: "", weight: 15, change: (scenario) => scenario },
    DENSE,
    COPIES,
    RAW,
    ...OUTAGES,
  ],
};

const dense = DENSE.change(specification);

export const extremeArguments: Scenario = {
  ...dense,
  name: "extreme-arguments",
  summary: "the same calls on all keys, with the extreme and absent forms of their arguments",
  weight: 21,
  workload: {
    callers: ["calls", "calls", "calls", "calls", "watches", "splits", "splits"],
    hasExtremes: true,
    splits: 4,
    collectors: 1,
    lifeTimesMs: [1000, 600_000],
    thinkMs: 10,
  },
  // The two excluded faults write keys of their own.
  faults: dense.faults.filter(({ type }) => type !== "overload" && type !== "hold_window"),
  // Tables hold many of the longest keys, as they do in production.
  settings: "usual",
  knobs: {
    ...dense.knobs,
    "store.region.maxEntryBytes": MAX_ENTRY_BYTES,
    memtableBytes: 1 << 17,
    freezeLogBytes: 1 << 18,
    tableBytes: 1 << 18,
    levelBytes: 1 << 20,
    debtBytes: 1 << 22,
  },
  bursts: { ...dense.bursts, maxEvents: 4000 },
  safetyMs: 1500,
  cluster: { stores: [1, 3], members: [1], replicas: [3] },
  variants: [
    { name: "", weight: 3, change: (scenario) => scenario },
    {
      name: "raw",
      weight: 2,
      change: (scenario) => ({
        ...scenario,
        workload: { rawCallers: 3, hasExtremes: true, thinkMs: 10 },
      }),
    },
  ],
};

export const hotKeys: Scenario = {
  ...specification,
  ...BOUNDED,
  name: "hot-keys",
  summary: "the same calls without faults: concurrent updates of one key need at most two runs",
  weight: 8,
  cluster: { stores: [1, 3], members: [1], replicas: [3] },
  workload: {
    callers: ["calls", "watches"],
    applications: ["hot keys", "hot keys", "hot keys"],
    hasBounds: true,
    thinkMs: 50,
  },
  safetyMs: 2500,
  variants: undefined,
};
