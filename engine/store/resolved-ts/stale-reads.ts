/** Stale reads. Any replica serves them locally at or below its safe ts. */
import { EMPTY_KEY } from "../../base/bytes.ts";
import type { LogIndex, RegionId, Ticket } from "../../base/ids.ts";
import { Timestamp } from "../../base/timestamp.ts";
import {
  type CheckLeaderRequest,
  CheckLeaderResponse,
  type LeaderInfo,
  type StoreSafeTSRequest,
  StoreSafeTSResponse,
} from "../../protocol/gen/kvrpcpb.ts";
import { leader, term } from "../../raft/query.ts";
import { epochOf, isInitialized } from "../../region/descriptor.ts";
import { dataIsNotReady, type RegionError } from "../../region/errors.ts";
import type { Replica } from "../../region/replica.ts";
import { reply } from "../../region/turn.ts";
import { learn, leastSafeTs, safeTsOf } from "./safe-ts.ts";
import { isPast } from "../timestamps/oracle.ts";
import type { ResolverTurn } from "./turn.ts";

/** `DataIsNotReady` if `version` is above the replica's safe ts. */
export function notReady(
  turn: ResolverTurn,
  replica: Replica,
  version: bigint,
): RegionError | undefined {
  const safe = safeTsOf(turn, replica);
  if (version <= safe) return undefined;
  return dataIsNotReady(replica.region.id, replica.peer.id, safe);
}

/** Answers with the minimum safe ts of the replicas in the range. */
export function onGetStoreSafeTs(
  turn: ResolverTurn,
  ticket: Ticket,
  { keyRange }: StoreSafeTSRequest,
): void {
  const start = keyRange?.startKey ?? EMPTY_KEY;
  const end = keyRange?.endKey ?? EMPTY_KEY;
  const safeTs = leastSafeTs(turn, turn.replicas.overlapping(start, end));
  const response = StoreSafeTSResponse.make({ safeTs });
  reply(turn, ticket, { method: "GetStoreSafeTS", response });
}

/**
 * TiKV's `CheckLeader`: returns the regions whose leader, term and epoch match, and records their
 * resolved timestamps. Rutile's stores use leases and peer messages instead.
 */
export function onCheckLeader(
  turn: ResolverTurn,
  ticket: Ticket,
  { regions, ts }: CheckLeaderRequest,
): void {
  const agreed: number[] = [];
  for (const info of regions) {
    const replica = turn.replicas.get(info.regionId as RegionId);
    if (replica === undefined || !agrees(replica, info)) continue;
    agreed.push(info.regionId);
    const { readState } = info;
    if (readState === undefined || readState.safeTs === 0n) continue;
    // Stale reads would miss commits still to come below it. No drift is allowed here.
    if (!isPast(turn, Timestamp(readState.safeTs))) continue;
    const { version } = epochOf(replica.region);
    const index = readState.appliedIndex as LogIndex;
    learn(turn, replica, { version, index, ts: Timestamp(readState.safeTs) });
  }
  const response = CheckLeaderResponse.make({ regions: agreed, ts });
  reply(turn, ticket, { method: "CheckLeader", response });
}

function agrees({ region, raft }: Replica, info: LeaderInfo): boolean {
  const { confVer, version } = epochOf(region);
  return (
    isInitialized(region) &&
    leader(raft) === info.peerId &&
    term(raft) === info.term &&
    confVer === info.regionEpoch?.confVer &&
    version === info.regionEpoch.version
  );
}
