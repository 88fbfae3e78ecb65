/**
 * Bounds the number of region tombstones. A tombstone keeps a late message from creating a removed
 * peer again, without its votes. Peer ids only grow, so the oldest tombstones are replaced by one
 * watermark: a message creates a peer at or below it only after PD has confirmed the membership.
 * The watermark is stored as the tombstone of region 0.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { PeerId, RegionId } from "../../base/ids.ts";
import { GetRegionByIDRequest, type GetRegionResponse } from "../../protocol/gen/pdpb.ts";
import { epochOf, peerById } from "../../region/descriptor.ts";
import { decodeMeta } from "../../region/meta.ts";
import { stageRecord } from "../../region/records.ts";
import type { RaftEnvelope } from "../../region/types.ts";
import type { ApplyState } from "../../storage/lsm/types.ts";
import { header } from "../pd/header.ts";
import { callPdOnce } from "../pd/calls.ts";
import type { ReplicasTurn } from "./turn.ts";
import { MAX_TOMBSTONES } from "../defaults.ts";
import {
  WATERMARK,
  amendWatermark,
  tombstoneWatermark,
  writeTombstone,
} from "../disk/tombstone-records.ts";
import type { TombstoneCheck, PeerCheck } from "../pd/state.ts";

const CHECKS_PER_FLUSH = 256;

/** Asks PD about surplus tombstones. Only flushed ones can go: recovery needs the others. */
export function trimTombstones(turn: ReplicasTurn, flushed: readonly ApplyState[]): void {
  const { maxTombstones = MAX_TOMBSTONES } = turn.storeConfig;
  const unused = flushed.filter(({ region, applied }) => applied === 0 && isUnused(turn, region));
  if (unused.length <= maxTombstones) return;
  const oldest = unused
    .map(({ meta }) => decodeMeta(meta, turn.wire))
    .flatMap((meta) => (meta.type === "tombstone" ? [meta.tombstone] : []))
    .sort((a, b) => a.peer - b.peer)
    .slice(0, Math.min(unused.length - maxTombstones, CHECKS_PER_FLUSH));
  for (const { region, peer } of oldest) lookUp(turn, { type: "check_tombstone", region, peer });
}

/** True if the store has neither a replica of the region nor a vote in it. */
const isUnused = ({ replicas }: ReplicasTurn, region: RegionId): boolean =>
  region !== WATERMARK &&
  replicas.get(region) === undefined &&
  replicas.sleeping(region) === undefined;

export function lookUp(turn: ReplicasTurn, check: TombstoneCheck | PeerCheck): void {
  if (turn.pd.registration.type !== "joined") return;
  const request = GetRegionByIDRequest.make({ header: header(turn), regionId: check.region });
  callPdOnce(turn, check, { method: "GetRegionByID", request });
}

/** Drops the tombstone if PD knows of the removal, and so will not confirm the peer. */
export function onTombstoneCheck(
  turn: ReplicasTurn,
  { region, peer }: TombstoneCheck,
  response: GetRegionResponse,
): void {
  const tombstone = turn.replicas.tombstone(region);
  if (tombstone?.peer !== peer || !isUnused(turn, region)) return;
  if (response.header?.error !== undefined) return;
  const current = response.region;
  if (current !== undefined) {
    const isOutdated = epochOf(current).confVer < tombstone.confVer;
    if (isOutdated || peerById(current, peer as PeerId) !== undefined) return;
  }
  if (peer > tombstoneWatermark(turn)) amendWatermark(turn, { peer });
  stageRecord(turn, { type: "destroy", region, meta: EMPTY_BYTES });
  turn.replicas.dropTombstone(region);
}

/**
 * A message is about to create its receiver, so earlier peers of the region on this store were
 * removed. The log names no peer for a vote: without this record, a split that is applied after a
 * restart would give the new peer's vote to an old one, and lose it with that.
 */
export function excludeOlderPeers(turn: ReplicasTurn, envelope: RaftEnvelope): void {
  const { region, to, confVer, version } = envelope;
  writeTombstone(turn, { region, peer: to - 1, confVer, version });
  const hardState = turn.replicas.sleeping(region)?.hardState;
  if (hardState !== undefined)
    stageRecord(turn, { type: "append", region, hardState, entries: [] });
}
