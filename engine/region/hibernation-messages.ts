/**
 * The messages of hibernation, each for many regions. Feature level 2.
 *
 *   hibernate_request   [6, timestamp, [[region, term, index], …]]
 *   hibernate_response  [7, timestamp, [[region, term, index], …], [rejected region, …]]
 */
import type { LogIndex, RegionId, Term } from "../base/ids.ts";
import type { Timestamp } from "../base/timestamp.ts";
import { expectCount, expectList, expectTimestamp, expectTuple } from "../base/wire.ts";

export const HIBERNATE_REQUEST = 6;
export const HIBERNATE_RESPONSE = 7;

/** The sender leads `region` in `term`, and its log ends at `index`. */
export interface IdleRegion {
  readonly region: RegionId;
  readonly term: Term;
  readonly index: LogIndex;
}

/** Asks followers to hibernate, or to go on doing so. Without regions it is a keepalive. */
export interface HibernateRequest {
  readonly type: "hibernate_request";
  /** The timestamp that the leaders want to resolve, or 0. */
  readonly ts: Timestamp;
  readonly regions: readonly IdleRegion[];
}

export interface HibernateResponse {
  readonly type: "hibernate_response";
  readonly ts: Timestamp;
  /** Those that hibernate on the sender. */
  readonly regions: readonly IdleRegion[];
  readonly rejected: readonly RegionId[];
}

export type HibernationMessage = HibernateRequest | HibernateResponse;

export function hibernationToTuple(m: HibernationMessage): readonly unknown[] {
  const regions = m.regions.map(({ region, term, index }) => [region, term, index]);
  return m.type === "hibernate_request"
    ? [HIBERNATE_REQUEST, m.ts, regions]
    : [HIBERNATE_RESPONSE, m.ts, regions, m.rejected];
}

export function hibernationFromTuple(tuple: readonly unknown[]): HibernationMessage {
  const ts = expectTimestamp(tuple[1], "timestamp");
  const regions = expectList(tuple[2], idleRegion, "regions");
  if (tuple[0] === HIBERNATE_REQUEST) return { type: "hibernate_request", ts, regions };
  const rejected = expectList(
    tuple[3],
    (id, what) => expectCount(id, what) as RegionId,
    "rejected",
  );
  return { type: "hibernate_response", ts, regions, rejected };
}

function idleRegion(value: unknown, what: string): IdleRegion {
  const [region, term, index] = expectTuple(value, 3, what);
  return {
    region: expectCount(region, "region") as RegionId,
    term: expectCount(term, "term") as Term,
    index: expectCount(index, "index") as LogIndex,
  };
}
