/** Short runs in which copies of the data are made and given up all the time. */
import { CERTAIN } from "../sim/base/random.ts";
import type { Fault } from "../sim/faults/fault-event.ts";
import type { Variant, Scenario } from "../sim/runs/scenario.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";
import { WORKLOAD } from "./common.ts";
import { often } from "./transitions.ts";

const during = (name: string, faults: readonly Fault[], more: Partial<Scenario> = {}): Variant => ({
  name,
  weight: 1,
  change: (scenario) => ({
    ...scenario,
    ...more,
    knobs: { ...scenario.knobs, ...more.knobs },
    faults: [...scenario.faults, ...faults],
  }),
});

/** A server falls behind the short logs, and needs snapshots. */
const lagging = (among: "stores" | "members"): readonly Fault[] => [
  { type: "partition", shapes: ["isolate", "deaf"], among, ...often([600, 1500], [200, 700]) },
  { type: "crash", of: among, power: "always", ...often([600, 2000], [5, 400]) },
];

const SPLITS: Fault = { type: "split_region", ...often([300, 900]) };

/** Stores are removed from three machines or zones, each with two stores and a PD member. */
const removals = (isolationLevel: "host" | "zone"): Variant => ({
  name: `${isolationLevel}s`,
  weight: 1,
  change: (scenario) => ({
    ...scenario,
    cluster: { stores: [6], hosts: [3], members: [3], replicas: [3] },
    knobs: { ...scenario.knobs, isolationLevel, spreadsReplicas: false },
    workload: { ...scenario.workload, thinkMs: 150 },
    faults: [
      ...lagging("stores"),
      SPLITS,
      { type: "drain_store", ...often([200, 700], [300, 1000]) },
    ],
    safetyMs: 4000,
  }),
});

export const lostServers: Scenario = {
  name: "lost-servers",
  summary: "stores and PD members are lost for good amid splits, merges, moves and ingestions",
  weight: 9,
  cluster: { stores: [3, 4], members: [1], replicas: [3] },
  workload: { ...WORKLOAD, registers: 2, timestamps: 0, thinkMs: 50, splits: 1 },
  faults: [
    { type: "lose_in_transition", ...often([1000, 2000], [50, 1000]) },
    { type: "lose_server", chance: CERTAIN, every: [3500, 5000], lasts: [1, 1] },
  ],
  variants: [
    during("splits and merges", [
      ...lagging("stores"),
      SPLITS,
      { type: "merge_region", ...often([100, 400]) },
    ]),
    during(
      "moves",
      [...lagging("stores"), SPLITS, { type: "drain_store", ...often([800, 2000], [300, 1000]) }],
      { cluster: { stores: [4, 5], members: [1], replicas: [3] } },
    ),
    during(
      "ingestions",
      [...lagging("stores"), { type: "slow_link", ...often([500, 1500], [300, 1000]) }],
      { workload: { ...NO_WORKLOAD, bank: 1, importers: 2, thinkMs: 80, splits: 1 } },
    ),
    during("catalog", [...lagging("members"), SPLITS], {
      cluster: { stores: [1], members: [3], replicas: [1], founders: [0, 1] },
      // Each window of timestamps is an entry, so PD's log grows fast.
      knobs: { windowMs: 20 },
    }),
    removals("host"),
    removals("zone"),
  ],
  network: "calm",
  safetyMs: 5000,
  livenessMs: 60_000,
  settings: "drawn",
  extreme: ["catalogChunkBytes"],
  deviations: { "placement.schedule.isolation-level": "some seeds know machines only by labels" },
  knobs: {
    tickMs: 40,
    heartbeatMs: 80,
    electionMs: 320,
    storeHeartbeatMs: 300,
    regionHeartbeatMs: 200,
    turnUs: 20,
    turnDelayUs: 20,
    retainedEntries: 0,
    freezeLogBytes: 2000,
    segmentBytes: 2000,
    manifestBytes: 200,
    ingestBytes: 1,
    placementCheckpointEntries: 5,
  },
};
