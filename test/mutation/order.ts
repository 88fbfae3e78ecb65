/** The runs that a mutant gets. They depend on its area alone. */
import type { Area } from "./sites.ts";
import type { Run } from "./trial.ts";

const REPLICATION: readonly string[] = [
  "swarm",
  "rearrangements",
  "deposed-leaders",
  "replica-repair",
  "steady-reads",
  "protocol-scheduler",
  "missed-merges",

  "late-handovers",
  "struck-snapshots",
  "brief-stays",
  "hibernation",
  "flashbacks",
  "swarm-transactions",
  "merges",
  "late-answers",
  "lagging-followers",
  "late-removals",
  "power-loss",
  "splits",
  "joining-members",
  "protocol-raw",
  "unsafe-recovery",
  "keyspaces",
  "rotting-disks",
];

const TRANSACTIONS: readonly string[] = [
  "protocol-transactions",
  "protocol-scheduler",
  "isolation",
  "protocol-transactions",
  "protocol-faults",
  "lock-contention",
  "bank",
  "flashbacks",
  "shared-locks",
  "late-calls",
  "protocol-transactions",
  "protocol-scheduler",
  "keyspaces",
  "ingestion",
  "coprocessor",
  "swarm-transactions",
  "late-collections",
  "merges-transactions",
  "protocol-transactions",
  "hibernation",
  "churn-transactions",
];

export const ORDERS: Readonly<Record<Area, readonly string[]>> = {
  raft: REPLICATION,
  region: REPLICATION,
  mvcc: TRANSACTIONS,
  scheduler: TRANSACTIONS,
};

/** Cycles through `scenarios` without end. The nth run of a scenario has seed n. */
export function* runsOf(scenarios: readonly string[]): Generator<Run, void> {
  const seeds = new Map<string, number>();
  for (;;) {
    for (const scenario of scenarios) {
      const seed = (seeds.get(scenario) ?? 0) + 1;
      seeds.set(scenario, seed);
      yield { scenario, seed: String(seed) };
    }
  }
}
