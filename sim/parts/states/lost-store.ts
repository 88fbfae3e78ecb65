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
import { countOutcome } from "../../checkers/history.ts";
import type { Node } from "../raft/stores.ts";
import { UNHEARD_COMMITS } from "./unheard-commits.ts";

/** Takes the only store that knows of a commit of this kind. Returns false if there is none. */
export function loseAfterCommit(run: Run, kind: string): boolean {
  if (!Object.hasOwn(UNHEARD_COMMITS, kind)) return false;
  const { cluster } = run;
  const isReached = UNHEARD_COMMITS[kind]!(run);
  const { outdatedRegions } = cluster;
  const isLost = isReached && lose(cluster, run.node);
  countOutcome(cluster.world, "part", `state: unheard ${kind}`, isLost ? "ok" : "refused");
  // PD's leader may have been on the same machine.
  if (isLost) cluster.outdatedRegions = outdatedRegions;
  return isLost;
}

export const loseStore = ({ cluster, random, range, node }: Run): boolean =>
  lose(cluster, pick(random, [range.leaderIn(cluster) ?? node, pick(random, cluster.nodes)]));

/** Takes one store away for good, and cuts the power of the others. Returns false if it may not. */
function lose(cluster: Cluster, node: Node): boolean {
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
