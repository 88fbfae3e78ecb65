import type { Scenario } from "../sim/runs/scenario.ts";
import { COMMON_FEATURES } from "../sim/runs/swarm-features.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";
import { CHANCE, SERVER_CRASHES, SERVER_PARTITIONS } from "./common.ts";

const compared = (scenario: Scenario): Scenario => ({
  ...scenario,
  cluster: { stores: [1], members: [1], replicas: [1] },
  workload: { ...scenario.workload, spikes: "compared", thinkMs: 5000 },
  safetyMs: 20_000,
});

/**
 * A seed measures one long spike, compares admission with a store that serves in order of arrival,
 * or has a brief spike amid faults.
 */
export const overload: Scenario = {
  name: "overload",
  summary: "calls arrive faster than the stores can serve them",
  weight: 27,
  cluster: { stores: [3], members: [1], replicas: [3] },
  workload: { ...NO_WORKLOAD, bank: 1, spikes: "measured", thinkMs: 500 },
  faults: [],
  network: "calm",
  safetyMs: 34_000,
  livenessMs: 60_000,
  settings: "usual",
  extreme: [],
  // Small memtables would make flow control, and not the processor, limit the writes.
  knobs: { productionTimers: true, memtableBytes: 1 << 24, freezeLogBytes: 1 << 24 },
  requestPath: CHANCE,
  variants: [
    { name: "", weight: 3, change: (scenario) => scenario },
    { name: "compared", weight: 2, change: compared },
    {
      name: "faults",
      weight: 3,
      change: (scenario) => ({
        ...scenario,
        workload: { ...scenario.workload, spikes: "brief" },
        faults: [
          { ...SERVER_CRASHES, every: [1000, 3000], lasts: [50, 800] },
          { ...SERVER_PARTITIONS, every: [1000, 3000], lasts: [200, 1500] },
          { type: "transfer_leader", chance: 700_000, every: [300, 2000], lasts: [1, 1] },
        ],
        features: COMMON_FEATURES.filter((feature) => feature !== "spikes"),
        safetyMs: 5000,
        knobs: {},
      }),
    },
  ],
};

/**
 * A scenario of its own, so that even a short batch has it, whatever the seeds of `overload` draw.
 */
export const arrivalOrder: Scenario = {
  ...compared(overload),
  name: "arrival-order",
  summary: "loads that a store serves in order of arrival must succeed with admission too",
  weight: 31,
  variants: undefined,
};
