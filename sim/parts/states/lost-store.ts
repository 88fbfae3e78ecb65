/**
 * A seed may end with the loss of a store. The others must then serve all data from their disks.
 */
import type { Cluster } from "./cluster.ts";
import { pick } from "../../base/random.ts";
import { passed, violated } from "../../checkers/verdict.ts";
import { mayLose } from "../../liveness/loss-budget.ts";
import { runningClients } from "./clients.ts";
import { RANGES } from "./placement.ts";
import { RECOVERY_US, endFaults } from "./recovery.ts";
import type { Run } from "./run.ts";

/** Takes one store away for good, and cuts the power of the others. Returns false if it may not. */
export function loseStore(run: Run): boolean {
  const { cluster, random } = run;
  const node = pick(random, [run.range.leaderIn(cluster) ?? run.node, pick(random, cluster.nodes)]);
  if (!mayLose(cluster.world, "lose_server", node.machine)) return false;
  for (const one of cluster.nodes) cluster.crash(one, "power", 0);
  cluster.lost = node;
  endFaults(cluster);
  return true;
}

/** Replaces `recover`, which would wait for the lost store's peers. */
export function awaitClients(cluster: Cluster): void {
  const { world } = cluster;
  const problem = (): string | undefined => {
    const range = RANGES.find((one) => one.leaderIn(cluster) === undefined);
    if (range !== undefined) return `the range ${range.key} has no leader`;
    const [client] = runningClients(world);
    return client && `${client.name} does not end, and has had ${client.lastAnswer}`;
  };
  if (cluster.runUntil((isIdle) => isIdle && problem() === undefined, RECOVERY_US))
    passed(world, "convergence");
  else violated(world, "convergence", `without ${cluster.lost?.machine.name}, ${problem()}`, {});
}
