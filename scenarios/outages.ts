/** Calls of the client library while one server fails for longer than a call may take. */
import type { OracleOutage } from "../sim/faults/oracle-outages.ts";
import type { Scenario, Variant } from "../sim/runs/scenario.ts";
import { CHANCE } from "./common.ts";
import { MAX_STORES } from "../sim/runs/supported-options.ts";

/** Nothing but a listed fault delays a call. */
export const BOUNDED = {
  faults: [],
  network: "calm",
  settings: "usual",
  extreme: [],
  knobs: { productionTimers: true },
  buggify: false,
  hasSmallLimits: false,
  features: undefined,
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

/** Several members fail, so no bound holds for calls. Values must still expire on time. */
const oracleOutage = (kind: OracleOutage, members: readonly number[]): Partial<Scenario> => ({
  ...OUTAGE,
  cluster: { stores: [1], members, replicas: [1] },
  workload: {
    callers: ["calls"],
    applications: ["expiry"],
    timestamps: 1,
    hasBounds: true,
    thinkMs: 400,
  },
  faults: [
    { type: "oracle_outage", kind, chance: CHANCE, every: [3000, 4000], lasts: [8000, 14_000] },
  ],
  safetyMs: 38_000,
});

/** The stores return before or after the Rust client has used up its attempts. */
const STORES_AFTER_PD: Partial<Scenario> = {
  ...OUTAGE,
  cluster: { stores: [3], members: [1, 3], replicas: [3] },
  workload: { inserts: 1, rustLookups: 2, thinkMs: 400 },
  faults: [{ type: "late_stores", chance: CHANCE, every: [5000, 6000], lasts: [5000, 26_000] }],
  safetyMs: 33_000,
};

const variant = (name: string, weight: number, outage: Partial<Scenario>): Variant => ({
  name,
  weight,
  change: (scenario) => ({ ...scenario, ...outage }),
});

export const OUTAGES: readonly Variant[] = [
  variant("outage of a store", 9, outageOf("leader", 1)),
  variant("outage of a member", 3, outageOf("pd leader", 3)),
  variant("outage of the only member", 3, outageOf("pd leader", 1)),
  variant("slow disks of the members", 1, oracleOutage("slow disks", [1, 3])),
  variant("changed tso-save-interval", 1, oracleOutage("changed interval", [1, 3])),
  variant("wrong clock beside a stopped member", 1, oracleOutage("wrong clock", [3])),
  variant("stores that return after PD", 4, STORES_AFTER_PD),
];

export const outages: Scenario = {
  name: "outages",
  summary: "one server fails for 24 s, and calls must succeed within the documented bound",
  weight: 17,
  ...outageOf("leader", 1),
  variants: OUTAGES,
  // The bounds hold only while a quorum of stores is left.
  supports: { stores: [3, MAX_STORES] },
};
