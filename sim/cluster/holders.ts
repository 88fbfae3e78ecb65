/** The connections and raw clients of a run. The audit of leaks waits for what they hold. */
import type { Cluster } from "../../client/core/routing/cluster.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";
import type { Machine, World } from "../kernel/world.ts";

export interface Holder {
  readonly name: string;
  /** Absent for a client. */
  readonly machine?: Machine;
  items(): Iterable<string>;
}

export const holdersOf: PerRun<Holder[]> = perRun(() => []);

export function audited(world: World, cluster: Cluster): Cluster {
  holdersOf(world).push({ name: "a raw client", items: () => cluster.held() });
  return cluster;
}
