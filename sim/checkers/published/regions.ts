/** What a replica tells its peers and PD about epochs, snapshots, merges and hibernation. */
import type { RegionHeartbeatRequest } from "../../../engine/protocol/gen/pdpb.ts";
import { termAt } from "../../../engine/raft/log.ts";
import { epochOf, isInitialized } from "../../../engine/region/descriptor.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import type { StoreMessage } from "../../../engine/region/types.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import { checkIngestAck, checkIngestProposals } from "../staging.ts";
import { groupRecord, responsesOf } from "../published-state.ts";
import {
  type StoreStep,
  type Problem,
  verify,
  replicaIn,
  flushedIndex,
  unjudged,
  CHANGED,
  SEVERAL_INPUTS,
} from "../published-step.ts";
import { membersText, rangeText } from "../../base/trace/region-text.ts";

export function checkRegion(step: StoreStep, before: Replica | undefined, after: Replica): void {
  const { region, incoming } = after;
  if (before !== undefined) checkIngestProposals(step, before, after);
  if (region !== before?.region && isInitialized(region)) {
    verify(
      step,
      "region epochs",
      epochProblem(step, before, after) ?? (before && confVerProblem(before, after)),
      region.id,
    );
  }
  if (incoming?.complete === true && before?.incoming?.complete !== true) {
    const { disk } = step.machine;
    const partial = incoming.head.tables.find(({ number, size }) => {
      const file = tableFile(number);
      return !disk.corrupted.has(file) && (disk.size(file) !== size || !disk.isDurable(file));
    });
    const problem =
      partial && `acknowledges a snapshot before ${tableFile(partial.number)} is durable`;
    verify(step, "store reports", problem, region.id);
  }
}

function epochProblem(step: StoreStep, before: Replica | undefined, { region }: Replica): Problem {
  const { version, confVer } = epochOf(region);
  if (before !== undefined && isInitialized(before.region)) {
    const old = epochOf(before.region);
    if (version < old.version || confVer < old.confVer) return "lowers its epoch";
  }
  const { epochs } = groupRecord(step.world, region.id);
  const meanings = new Map([
    [`version ${version}`, rangeText(region)],
    [`conf_ver ${confVer}`, membersText(region)],
  ]);
  for (const [epoch, meaning] of meanings) {
    const known = epochs.get(epoch) ?? meaning;
    if (known !== meaning) return `has ${meaning} at ${epoch}, which stood for ${known}`;
    epochs.set(epoch, meaning);
  }
  return undefined;
}

/**
 * PD counts an operator's progress by it: one for each peer that an entry adds, removes or changes.
 */
function confVerProblem(before: Replica, { region, raft, applied }: Replica): Problem {
  const changes = raft.history.filter(({ index }) => index > before.applied && index <= applied);
  if (changes.length !== 1 || raft.log.base > before.applied || !isInitialized(before.region))
    return undefined;
  const roleIn = ({ peers }: Replica["region"], id: number): number | undefined =>
    peers.find((peer) => peer.id === id)?.role;
  const ids = new Set([...before.region.peers, ...region.peers].map(({ id }) => id));
  const changed = [...ids].filter((id) => roleIn(before.region, id) !== roleIn(region, id)).length;
  const raised = epochOf(region).confVer - epochOf(before.region).confVer;
  return raised === changed
    ? undefined
    : `raises conf_ver by ${raised} for ${changed} changed peers`;
}

export function checkStoreMessage(step: StoreStep, message: StoreMessage): void {
  if (message.type === "hibernate_request" || message.type === "hibernate_response") {
    for (const { region, term, index } of message.regions) {
      const [before, after] = [replicaIn(step.before, region), replicaIn(step.after, region)];
      if (after === undefined) continue;
      // A peer that the step has replaced since may have applied its log, and answered.
      const replaced = before?.peer.id === after.peer.id ? 0 : (before?.raft.log.last ?? 0);
      const isTrue = Math.max(after.applied, replaced) >= index && (before?.raft.term ?? 0) <= term;
      const problem = isTrue ? undefined : `claims to be idle at entry ${index} of term ${term}`;
      verify(step, "store reports", problem, region);
    }
  } else if (message.type === "ingest_ack") {
    checkIngestAck(step, message);
  } else if ("region" in message && "from" in message) {
    const replica = replicaIn(step.after, message.region);
    if (replica?.peer.id !== message.from) return void unjudged(step, "store reports", CHANGED);
    verify(step, "store reports", messageProblem(step, replica, message), message.region);
  }
}

function messageProblem(step: StoreStep, replica: Replica, message: StoreMessage): Problem {
  const { region, raft, applied, merge, incoming } = replica;
  switch (message.type) {
    case "snapshot_chunk": {
      const { index, term, sequence, bytes } = message;
      if (index > applied || (termAt(raft.log, index) ?? term) !== term) {
        return `sends a snapshot at entry ${index} of term ${term}, which it has not applied`;
      }
      const isLarge = sequence > 0 && bytes.length > step.after.config.region.chunkBytes;
      return isLarge ? `sends a snapshot chunk of ${bytes.length} bytes` : undefined;
    }
    case "snapshot_ack":
      if (message.status !== "done" || raft.commit >= message.index || incoming?.complete === true)
        return undefined;
      // A later input of the step may have replaced the snapshot.
      if (step.inputs.length > 1) return unjudged(step, "store reports", SEVERAL_INPUTS);
      return `acknowledges a snapshot at ${message.index} that it does not have`;
    case "merge_ready":
      if (
        merge === undefined ||
        raft.restoring !== undefined ||
        epochOf(region).version !== message.version
      )
        return undefined;
      return flushedIndex(step.after, region.id) < merge.index
        ? `is ready to merge before entry ${merge.index} is flushed`
        : undefined;
    case "peer_removed":
      if (epochOf(region).confVer !== message.confVer) return undefined;
      return region.peers.some(({ id }) => id === message.to)
        ? `tells its member ${message.to} that it is removed`
        : undefined;
    default:
      return undefined;
  }
}

export function checkRegionHeartbeat(step: StoreStep, heartbeat: RegionHeartbeatRequest): void {
  const id = heartbeat.region?.id ?? 0;
  verify(step, "store reports", heartbeatProblem(step, id, heartbeat), id);
}

function heartbeatProblem(
  step: StoreStep,
  id: number,
  { region, leader, term, pendingPeers, downPeers }: RegionHeartbeatRequest,
): Problem {
  const before = replicaIn(step.before, id)?.raft;
  const after = replicaIn(step.after, id)?.raft;
  if (before?.term !== term || after?.term !== term)
    return unjudged(step, "store reports", CHANGED);
  if (after.vote !== leader?.id) return `reports to PD as leader of term ${term}, which it is not`;
  for (const { peer, heardMs } of before.peers) {
    const isTracked = after.peers.some((other) => other.peer === peer);
    if (!isTracked || region?.peers.some((other) => other.id === peer) !== true) continue;
    const { index } = responsesOf(groupRecord(step.world, id), peer, term);
    if (index < before.log.base && !pendingPeers.some((pending) => pending.id === peer)) {
      return `does not report peer ${peer} as pending, which needs a snapshot`;
    }
    const isActive = step.nowMs - heardMs <= step.after.config.region.downAfterMs;
    if (isActive && downPeers.some((down) => down.peer?.id === peer))
      return `reports active peer ${peer} as down`;
  }
  return undefined;
}
