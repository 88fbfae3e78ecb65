/** Short runs on a small cluster. Each seed repeats one transition as fast as it can. */
import type { Knobs } from "../sim/kernel/knobs.ts";
import { CERTAIN, type Span } from "../sim/random.ts";
import type { Scenario, Variant } from "../sim/scenario.ts";
import { NO_WORKLOAD, type Workload } from "../sim/workloads/spec.ts";
import type { Fault } from "../sim/faults/fault-event.ts";

const often = (
  every: Span,
  lasts: Span = [1, 1],
): Pick<Fault, "chance" | "steady" | "every" | "lasts"> => ({
  chance: CERTAIN,
  steady: true,
  every,
  lasts,
});

const repeating = (
  name: string,
  faults: readonly Fault[],
  knobs: Partial<Knobs> = {},
  workload: Partial<Workload> = {},
): Variant => ({
  name,
  weight: 1,
  change: (scenario) => ({
    ...scenario,
    faults: [...scenario.faults, ...faults],
    knobs: { ...scenario.knobs, ...knobs },
    workload: { ...scenario.workload, ...workload },
  }),
});

export const transitions: Scenario = {
  name: "transitions",
  summary: "short runs that repeat one transition many times under recorded transactions",
  cluster: { stores: [3, 4], members: [1], replicas: [3] },
  workload: { ...NO_WORKLOAD, recorded: 2, thinkMs: 60, splits: 1 },
  faults: [{ type: "hold_window", ...often([200, 600], [300, 600]), chance: 700_000 }],
  variants: [
    repeating("leader transfer", [{ type: "transfer_leader", ...often([10, 60]) }]),
    repeating("membership change", [{ type: "rearrange_region", ...often([30, 150]) }]),
    repeating("split and merge", [
      { type: "split_region", ...often([80, 250]) },
      { type: "merge_region", ...often([20, 80]) },
    ]),
    repeating("restart", [
      { type: "crash", of: "stores", power: "sometimes", ...often([100, 400], [5, 50]) },
    ]),
    repeating("election", [
      {
        type: "partition",
        shapes: ["isolate", "mute", "deaf"],
        among: "stores",
        ...often([200, 400], [200, 400]),
      },
    ]),
    repeating("hibernation", [], { hibernates: true, hibernateMs: 20 }, { thinkMs: 200 }),
  ],
  network: "calm",
  safetyMs: 3000,
  livenessMs: 60_000,
  settings: "drawn",
  extreme: [],
  knobs: {
    tickMs: 20,
    heartbeatMs: 40,
    electionMs: 160,
    regionHeartbeatMs: 50,
    turnUs: 20,
    turnDelayUs: 20,
  },
  buggify: true,
};
