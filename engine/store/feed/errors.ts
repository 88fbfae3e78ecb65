/** Why a subscription is refused or ends. */
import { encodedKeyspaceRange, keyspaceOf, type KeyspaceSafePoints } from "../../base/keyspace.ts";
import { isEmptyRange, type KeyRange, within } from "../../base/range.ts";
import { maxTimestamp, type Timestamp } from "../../base/timestamp.ts";
import type { MvccReader } from "../../mvcc/read/reader.ts";
import { keyErrorOf } from "../../mvcc/refusal.ts";
import { type ChangeDataRequest, Error as FeedError } from "../../protocol/gen/cdcpb.ts";
import { ServerIsBusy } from "../../protocol/gen/errorpb.ts";
import { Context } from "../../protocol/gen/kvrpcpb.ts";
import { term } from "../../raft/query.ts";
import type { Replica } from "../../region/replica.ts";
import type { ReadResult } from "../../storage/table/cache.ts";
import { checkContext } from "../admission/checks.ts";
import type { FeedTurn } from "./turn.ts";

/** Undefined if `replica` leads the region in the version that `request` names. */
export function regionErrorOf(
  turn: FeedTurn,
  replica: Replica | undefined,
  { regionId, regionEpoch }: ChangeDataRequest,
): FeedError | undefined {
  const error = checkContext(turn, replica, Context.make({ regionId, regionEpoch }), true);
  if (error === undefined) return undefined;
  const { notLeader, epochNotMatch } = error;
  return (notLeader ?? epochNotMatch) === undefined
    ? FeedError.make({ regionNotFound: { regionId } })
    : FeedError.make({ notLeader, epochNotMatch });
}

/**
 * Until a leader has applied an entry of its term, it would send old commits and gaps as new ones.
 * The error names no leader, because this one may never reach a quorum.
 */
export const replayErrorOf = ({ appliedTerm, raft, region }: Replica): FeedError | undefined =>
  appliedTerm === term(raft)
    ? undefined
    : FeedError.make({ notLeader: { regionId: region.id, leader: undefined } });

/** The replica leads again, but others may have led in between. */
export const staleLeaderError = ({ region, peer }: Replica): FeedError =>
  FeedError.make({ notLeader: { regionId: region.id, leader: peer } });

export const busyError = (reason: string): FeedError =>
  FeedError.make({ serverIsBusy: ServerIsBusy.make({ reason }) });

/** Clients give up on this one. */
export const finalError = (cause: string, safePoint: bigint = 0n): FeedError =>
  FeedError.make({ compatibility: { requiredVersion: cause }, safePoint });

/** Undefined if `range` still has every version that a snapshot at `ts` or later sees. */
export function gcErrorOf(turn: FeedTurn, range: KeyRange, ts: bigint): FeedError | undefined {
  if (turn.safePoint === undefined)
    return busyError("the store has not received the GC safe point from PD yet");
  const safePoint = safePointIn(range, turn.safePoint, turn.keyspaceSafePoints);
  if (safePoint <= ts) return undefined;
  return finalError(`position ${ts} is below the GC safe point ${safePoint}`, safePoint);
}

/** The latest safe point of any key in `range`. */
function safePointIn(range: KeyRange, unified: Timestamp, known: KeyspaceSafePoints): Timestamp {
  if (known.size === 0) return unified;
  const subrangeIn = (id: number): KeyRange =>
    within(range, encodedKeyspaceRange("transactional", id));
  const first = keyspaceOf("transactional", range.start);
  if (first !== undefined && subrangeIn(first).end === range.end)
    return known.get(first) ?? unified;
  let latest = unified;
  for (const [id, safePoint] of known)
    if (!isEmptyRange(subrangeIn(id))) latest = maxTimestamp(latest, safePoint);
  return latest;
}

/** Undefined unless the read has met a corrupt block or a malformed record. */
export function damageErrorOf(
  regionId: number,
  read: ReadResult<Pick<MvccReader, "damage">>,
): FeedError | undefined {
  if (read.type === "corrupt") return FeedError.make({ regionNotFound: { regionId } });
  const damage = read.type === "value" ? read.value.damage : undefined;
  return damage && finalError(keyErrorOf({ type: "damaged", damage }).abort);
}
