/**
 * Store limits: how many regions a minute a store may gain and lose. Each limit is a token bucket,
 * kept as the time at which it is next not empty.
 */
import { isLearner } from "../../catalog/peer.ts";
import { type RegionInfo, sizeOf } from "../../catalog/registry.ts";
import { type LimitType, storePolicy } from "../../policy/policy.ts";
import { viewOf } from "../cluster/view.ts";
import type { OperatorStep } from "./operator.ts";
import { peerOn } from "./order.ts";
import { activityOf, updateActivity, type OperatorContext } from "./state.ts";

/** A bucket holds the tokens of this much time. */
export const BURST_MS = 3000;

/**
 * A store gets no further replica while it waits for snapshots of this size. It takes them only as
 * fast as it compacts them, and the sender of each keeps tables and log entries meanwhile.
 */
const SNAPSHOT_MIB = 1024;

/** The fraction of a token that a region of this many MiB costs. */
export const costOf = (size: number): number => (size > 20 ? 1 : size > 1 ? 1 / 5 : 1 / 20);

export function limitOf(context: OperatorContext, store: number, type: LimitType): number {
  const { addPeerLimit, removePeerLimit } = storePolicy(context.catalog.policy, store);
  const { settings } = viewOf(context);
  return type === "add-peer"
    ? addPeerLimit || settings["default-add-peer-limit"]
    : removePeerLimit || settings["default-remove-peer-limit"];
}

/** A debt from a lower limit ends when the limit is raised. */
function hasToken(context: OperatorContext, store: number, type: LimitType, atMs: number): boolean {
  const waitMs = atMs - context.now.monotonicMs;
  return waitMs <= 0 || waitMs > 1 + 60_000 / limitOf(context, store, type);
}

export function canAddPeer(context: OperatorContext, store: number): boolean {
  const { addAtMs, snapshots, snapshotSize } = activityOf(context, store);
  return (
    snapshotSize < SNAPSHOT_MIB &&
    hasToken(context, store, "add-peer", addAtMs) &&
    snapshots < Math.max(viewOf(context).settings["max-snapshot-count"], 1)
  );
}

export const canRemovePeer = (context: OperatorContext, store: number): boolean =>
  hasToken(context, store, "remove-peer", activityOf(context, store).removeAtMs);

/**
 * Takes the tokens for all `steps`, or none and returns false. Removals from a store that is not up
 * are free, as are those of a learner that never got its data.
 */
export function takeTokens(
  context: OperatorContext,
  info: RegionInfo,
  steps: readonly OperatorStep[],
): boolean {
  const { stores } = viewOf(context);
  const added: number[] = [];
  const removed: number[] = [];
  for (const step of steps) {
    if (step.type === "add_learner") added.push(step.store);
    if (step.type !== "remove" || stores.get(step.store)?.health !== "up") continue;
    const peer = peerOn(info, step.store);
    if (!info.pendingPeers.some((other) => other.id === peer?.id && isLearner(other)))
      removed.push(step.store);
  }
  if (!added.every((store) => canAddPeer(context, store))) return false;
  if (!removed.every((store) => canRemovePeer(context, store))) return false;
  const nowMs = context.now.monotonicMs;
  const after = (store: number, type: LimitType, atMs: number): number =>
    Math.min(Math.max(atMs, nowMs - BURST_MS), nowMs) +
    (costOf(sizeOf(info)) * 60_000) / limitOf(context, store, type);
  for (const store of added) {
    updateActivity(context, store, {
      addAtMs: after(store, "add-peer", activityOf(context, store).addAtMs),
    });
  }
  for (const store of removed) {
    updateActivity(context, store, {
      removeAtMs: after(store, "remove-peer", activityOf(context, store).removeAtMs),
    });
  }
  return true;
}
