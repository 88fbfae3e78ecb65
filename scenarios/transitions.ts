/** Short runs on a small cluster. Each seed repeats one transition as fast as it can. */
import type { Window } from "../sim/cluster/windows.ts";
import type { Knobs } from "../sim/kernel/knobs.ts";
import { CERTAIN, type Span } from "../sim/base/random.ts";
import type { Scenario, Variant } from "../sim/runs/scenario.ts";
import { NO_WORKLOAD, type Workload } from "../sim/workloads/spec.ts";
import type { Fault } from "../sim/faults/fault-event.ts";
import { WORKLOAD } from "./common.ts";

export const often = (
  every: Span,
  lasts: Span = [1, 1],
): Pick<Fault, "chance" | "steady" | "every" | "lasts"> => ({
  chance: CERTAIN,
  steady: true,
  every,
  lasts,
});

/** `windows` are those that the transition opens. */
const repeating = (
  name: string,
  windows: readonly Window[],
  faults: readonly Fault[],
  knobs: Partial<Knobs> = {},
  workload: Partial<Workload> = {},
): Variant => ({
  name,
  weight: 2,
  change: (scenario) => ({
    ...scenario,
    faults: [...scenario.faults.map((hold) => ({ ...hold, windows })), ...faults],
    knobs: { ...scenario.knobs, ...knobs },
    workload: { ...scenario.workload, ...workload },
  }),
});

const withRawClients = ({ name, change }: Variant): Variant => ({
  name: `${name}, raw`,
  weight: 1,
  change: (scenario) =>
    change({
      ...scenario,
      workload: { ...scenario.workload, recorded: 0, registers: 3, mix: WORKLOAD.mix },
    }),
});

const NEW_TERM: readonly Window[] = ["uncommitted term", "unsynced max_ts"];

const OF_ANY_DATA: readonly Variant[] = [
  repeating(
    "leader transfer",
    ["leader transfer", ...NEW_TERM],
    [{ type: "transfer_leader", ...often([10, 60]) }],
  ),
  repeating(
    "membership change",
    ["joint configuration", "incoming snapshot"],
    [{ type: "rearrange_region", ...often([30, 150]) }],
  ),
  repeating(
    "split and merge",
    ["pending split", "prepared merge source", "sealed merge source", "merge target"],
    [
      { type: "split_region", ...often([80, 250]) },
      { type: "merge_region", ...often([20, 80]) },
    ],
  ),
  repeating("restart", NEW_TERM, [
    { type: "crash", of: "stores", power: "sometimes", ...often([100, 400], [5, 50]) },
  ]),
  repeating(
    "election",
    [...NEW_TERM, "pending async commit"],
    [
      {
        type: "partition",
        shapes: ["isolate", "mute", "deaf"],
        among: "stores",
        ...often([200, 400], [200, 400]),
      },
    ],
  ),
  repeating(
    "hibernation",
    ["pending async commit"],
    [],
    { hibernates: true, hibernateMs: 20 },
    { thinkMs: 200 },
  ),
];

export const transitions: Scenario = {
  name: "transitions",
  summary: "short runs that repeat one transition many times under transactions or raw requests",
  weight: 2,
  cluster: { stores: [3, 4], members: [1], replicas: [3] },
  workload: { ...NO_WORKLOAD, recorded: 2, thinkMs: 60, splits: 1 },
  faults: [{ type: "hold_window", ...often([200, 600], [300, 600]), chance: 700_000 }],
  variants: [
    ...OF_ANY_DATA,
    ...OF_ANY_DATA.map(withRawClients),
    repeating("flashback", ["flashback"], [], {}, { flashbackUsers: 1 }),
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
  hasSmallLimits: true,
  buggify: true,
};
