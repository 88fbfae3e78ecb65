/** Calls of the client library while one server fails for longer than a call may take. */
import type { Scenario, Variant } from "../sim/runs/scenario.ts";
import { CHANCE } from "./common.ts";

/** Nothing but a listed fault delays a call. */
export const BOUNDED = {
  faults: [],
  network: "calm",
  settings: "usual",
  extreme: [],
  knobs: { productionTimers: true },
  buggify: false,
  hasSmallLimits: false,
} as const;

const CALLERS = ["own keys", "own keys", "own keys", "splits"] as const;

const OUTAGE = {
  ...BOUNDED,
  // Reads go to the disk.
  knobs: { ...BOUNDED.knobs, memtableBytes: 2000, cacheBytes: 0 },
  hasFixedDuration: true,
  livenessMs: 60_000,
} as const;

function outageOf(of: "leader" | "pd leader", members: number): Omit<Scenario, "name" | "summary"> {
  // Without a quorum no bound holds, but a watch must outlast the default timeout.
  const hasQuorum = of === "leader" || members > 1;
  const callers = [...CALLERS, hasQuorum ? "calls" : "watches"] as const;
  return {
    ...OUTAGE,
    cluster: { stores: [3], members: [members], replicas: [3] },
    workload: { callers, timestamps: 1, hasBounds: true, thinkMs: 200 },
    faults: [{ type: "outage", of, chance: CHANCE, every: [5000, 6000], lasts: [24_000, 24_000] }],
    safetyMs: hasQuorum ? 22_000 : 30_000,
  };
}

const variant = (name: string, weight: number, outage: Partial<Scenario>): Variant => ({
  name,
  weight,
  change: (scenario) => ({ ...scenario, ...outage }),
});

export const OUTAGES: readonly Variant[] = [
  variant("outage of a store", 9, outageOf("leader", 1)),
  variant("outage of a member", 3, outageOf("pd leader", 3)),
  variant("outage of the only member", 3, outageOf("pd leader", 1)),
];

export const outages: Scenario = {
  name: "outages",
  summary: "one server fails for 24 s, and calls must succeed within the documented bound",
  ...outageOf("leader", 1),
  variants: OUTAGES,
};
