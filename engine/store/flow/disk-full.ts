/**
 * What stores do about each other's full disks. A follower cannot choose among entries, so its
 * leader would use up the reserve that it needs to apply deletes. As in TiKV, a region rejects new
 * data when its leader's disk or a majority's is full, and goes on without a full minority.
 */
import type { StoreId } from "../../base/ids.ts";
import { PeerRole, type Region } from "../../protocol/gen/metapb.ts";
import { storeIdOf } from "../../region/descriptor.ts";
import type { Replica } from "../../region/replica.ts";
import type { StoreMessage } from "../../region/types.ts";
import { totalBytes } from "../../storage/lsm/version.ts";
import { noteSnapshotFailure } from "../../region/snapshot/failure.ts";
import type { FlowTurn } from "./turn.ts";

/** A full store repeats its report this often; others believe it for `REPORT_VALID_MS`. */
const REPORT_MS = 500;
const REPORT_VALID_MS = 2000;

export const isDiskFull = (turn: FlowTurn): boolean =>
  turn.disk.freeBytes < turn.storeConfig.throttle.reserveBytes;

export const isStoreFull = (turn: FlowTurn, store: StoreId): boolean =>
  store === turn.store
    ? isDiskFull(turn)
    : turn.now.monotonicMs - (turn.flow.fullStores.get(store) ?? -Infinity) < REPORT_VALID_MS;

const exchangesReports = (turn: FlowTurn): boolean => turn.storeConfig.space.checkMs > 0;

/** At every tick: tells the stores that share a region with this one, and forgets old reports. */
export function reportDiskFull(turn: FlowTurn, isFull: boolean): void {
  const now = turn.now.monotonicMs;
  if (turn.flow.fullStores.size > 0) {
    const valid = [...turn.flow.fullStores].filter(([store]) => isStoreFull(turn, store));
    turn.flow.fullStores = new Map(valid);
  }
  if (!isFull || !exchangesReports(turn)) return;
  if (now - turn.flow.reportedFullAt < REPORT_MS) return;
  turn.flow.reportedFullAt = now;
  const stores = new Set(turn.replicas.all().flatMap(({ region }) => region.peers.map(storeIdOf)));
  stores.delete(turn.store);
  for (const to of stores) turn.effects.push({ type: "send", to, message: { type: "disk_full" } });
}

export function onDiskFull(turn: FlowTurn, from: StoreId): void {
  turn.flow.fullStores = new Map(turn.flow.fullStores).set(from, turn.now.monotonicMs);
}

/** A store with a full disk, if the region has no quorum without such stores. */
export function fullStoreInQuorum(turn: FlowTurn, { peers }: Region): StoreId | undefined {
  // The incoming and the outgoing voters differ only in a joint configuration.
  for (const excluded of [PeerRole.DemotingVoter, PeerRole.IncomingVoter]) {
    const voters = peers.filter(({ role }) => role !== PeerRole.Learner && role !== excluded);
    const full = voters.map(storeIdOf).filter((store) => isStoreFull(turn, store));
    if (full.length > 0 && 2 * full.length >= voters.length) return full[0];
  }
  return undefined;
}

/** True if the region is known to have a quorum without full stores. */
export const hasSpaceElsewhere = (turn: FlowTurn, region: Region): boolean =>
  turn.disk.failure === undefined &&
  exchangesReports(turn) &&
  fullStoreInQuorum(turn, region) === undefined;

/** True if this follower drops the message to keep the rest of its reserve. */
export function lacksSpaceFor(
  turn: FlowTurn,
  from: StoreId,
  message: StoreMessage,
  replica: Replica,
): boolean {
  const { region, incoming } = replica;
  const { freeBytes } = turn.disk;
  if (!isDiskFull(turn) || !exchangesReports(turn)) return false;
  if (message.type === "snapshot_chunk") {
    // Chunk 0 has named the tables.
    const isTooLarge =
      message.sequence === 1 && totalBytes(incoming?.head.tables ?? []) > freeBytes / 2;
    if (isTooLarge) noteSnapshotFailure(turn, replica, "this store's disk has no room for it");
    return isTooLarge;
  }
  if (freeBytes >= turn.storeConfig.throttle.reserveBytes / 2) return false;
  if (message.type !== "raft" || message.message.type !== "append_request") return false;
  // A region that rejects new data sends only deletes, and may need this follower for them.
  return message.message.entries.length > 0 && acceptsData(turn, from, region);
}

export const acceptsData = (turn: FlowTurn, leader: StoreId, region: Region): boolean =>
  !isStoreFull(turn, leader) && fullStoreInQuorum(turn, region) === undefined;
