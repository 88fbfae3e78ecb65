import type { Scenario } from "../sim/runs/scenario.ts";
import { CHANCE, SERVER_CRASHES } from "./common.ts";

export const connections: Scenario = {
  name: "connections",
  summary: "names lead to the wrong server for a while, and connects fail before a byte is sent",
  weight: 11,
  cluster: { stores: [3], members: [3], replicas: [3] },
  workload: {
    rawCallers: 1,
    rawRegisters: 3,
    rawRegisterCalls: ["compareAndSwap", "compareAndSwap", "delete", "batchGet"],
    thinkMs: 300,
  },
  faults: [
    { type: "wrong_address", chance: CHANCE, every: [100, 400], lasts: [50, 600], steady: true },
    { type: "transfer_leader", chance: CHANCE, every: [500, 2000], lasts: [1, 1] },
    { ...SERVER_CRASHES, chance: 300_000 },
  ],
  variants: [
    { name: "", weight: 2, change: (scenario) => scenario },
    {
      name: "transactions",
      weight: 1,
      change: (scenario) => ({
        ...scenario,
        workload: { recorded: 2, watchers: 2, thinkMs: 150, splits: 2 },
      }),
    },
  ],
  features: ["planned stops"],
  knobs: { tickMs: 50, heartbeatMs: 150, electionMs: 500, storeHeartbeatMs: 500 },
  network: "calm",
  safetyMs: 5000,
  length: "short",
  livenessMs: 40_000,
  settings: "usual",
  extreme: [],
};
