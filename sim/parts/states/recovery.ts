/** When the faults end, all clients finish, all replicas converge, and no work is left behind. */
import { diskFailure, isJoined } from "../../../engine/store/index.ts";
import { isSynced } from "../../../engine/store/timestamps/max-ts.ts";
import { inventoryOf } from "../../checkers/resources/inventory.ts";
import { passed, violated } from "../../checkers/verdict.ts";
import { HEALTHY_DISK } from "../../disk/model.ts";
import { hasConverged } from "../raft/groups.ts";
import { type Node, replicasOf } from "../raft/stores.ts";
import { runningClients } from "./clients.ts";
import type { Cluster } from "./cluster.ts";

export const RECOVERY_US = 120_000_000;
/** Items of the inventory that are periodic work, or are kept until a long timeout. */
const LASTING = /^(PD call|safe ts|region \d+ awake|staged|incoming tables|edges)/;

export function endFaults(cluster: Cluster): void {
  [cluster.holds, cluster.pd.operators] = [[], []];
  cluster.outdatedRegions = undefined;
  for (const node of cluster.nodes) {
    const { disk, state } = node.machine;
    disk.become(HEALTHY_DISK);
    if (state !== undefined && diskFailure(state) !== undefined) cluster.crash(node, "process", 0);
    node.stoppedUntilUs = node === cluster.lost ? Infinity : 0;
  }
}

/** Returns some work that is still in progress, if there is any. */
function unfinishedWork(cluster: Cluster): string | undefined {
  const [client] = runningClients(cluster.world);
  if (client !== undefined) return `${client.name} does not end, and has had ${client.lastAnswer}`;
  for (const find of [unreadiness, leftover]) {
    for (const node of cluster.nodes) {
      const problem = find(cluster, node);
      if (problem !== undefined) return `${node.machine.name} ${problem}`;
    }
  }
  return undefined;
}

function unreadiness(cluster: Cluster, node: Node): string | undefined {
  const { state } = node.machine;
  if (state?.safePoint === undefined || !isJoined(state)) return "does not start";
  if (state.drain !== undefined) return "does not stop";
  if (!hasConverged(cluster, node)) return "keeps, lacks or does not update a replica";
  for (const replica of replicasOf(node)) {
    const { raft, region } = replica;
    if (raft.leader === 0) return `knows no leader of region ${region.id}`;
    if (raft.role !== "leader") continue;
    if (region.feedGaps.some(({ ts }) => ts === 0n))
      return `gives a gap of region ${region.id} no timestamp`;
    if (!isSynced(state, replica)) return `does not sync max_ts in region ${region.id}`;
    if (raft.peers.some((peer) => peer.state !== "replicate" || peer.matched < raft.log.last))
      return `does not replicate region ${region.id}`;
  }
  return undefined;
}

function leftover({ world }: Cluster, { machine }: Node): string | undefined {
  for (const item of inventoryOf(world, machine)) if (!LASTING.test(item)) return `keeps ${item}`;
  return undefined;
}

/** Waits until no work has been in progress for `quietUs`. */
export function recover(cluster: Cluster, quietUs: number): void {
  endFaults(cluster);
  let [problem, sinceUs]: [string | undefined, number] = [undefined, Infinity];
  const hasLasted = (): boolean => {
    const found = unfinishedWork(cluster);
    [problem, sinceUs] = [
      found ?? problem,
      found === undefined ? Math.min(sinceUs, cluster.timeUs) : Infinity,
    ];
    return cluster.timeUs >= sinceUs + quietUs;
  };
  if (cluster.runUntil((isIdle) => isIdle && hasLasted(), RECOVERY_US))
    passed(cluster.world, "convergence");
  else violated(cluster.world, "convergence", `without faults, ${problem}`, {});
}
