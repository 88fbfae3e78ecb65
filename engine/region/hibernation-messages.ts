/**
 * The messages of hibernation, each for many regions. Feature level 2; the last items, level 4.
 *
 *   hibernate_request   [6, timestamp, [[region, term, index], …], support?]
 *     support           [start, sentAt, isHeard, acknowledged start, acknowledged number]
 *   hibernate_response  [7, timestamp, [[region, term, index], …], [rejected region, …], support?]
 *     support           [requester's start, sentAt, start, epoch, number]
 */
import type { LogIndex, RegionId, Term } from "../base/ids.ts";
import type { Timestamp } from "../base/timestamp.ts";
import {
  expectBoolean,
  expectCount,
  expectList,
  expectTimestamp,
  expectTuple,
  malformed,
} from "../base/wire.ts";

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
  readonly support?: SupportRequest | undefined;
}

/** Asks for support (`support.ts`). A store's `start` is a random number that each start draws. */
export interface SupportRequest {
  readonly start: number;
  /** On the sender's monotonic clock. */
  readonly sentAt: number;
  /** False if the receiver seems silent to the sender, whose leaders then do without it. */
  readonly isHeard: boolean;
  /** The last response that the sender has handled; the number is 0 if there is none. */
  readonly ackedStart: number;
  readonly ackedNumber: number;
}

export interface SupportResponse {
  /** Copied from the request. */
  readonly requesterStart: number;
  readonly sentAt: number;
  readonly start: number;
  readonly epoch: number;
  /** Rises with each response of a start. */
  readonly number: number;
}

export interface HibernateResponse {
  readonly type: "hibernate_response";
  readonly ts: Timestamp;
  /** Those that hibernate on the sender. */
  readonly regions: readonly IdleRegion[];
  /** With `support`, also those that have woken since they accepted. */
  readonly rejected: readonly RegionId[];
  readonly support?: SupportResponse | undefined;
}

export type HibernationMessage = HibernateRequest | HibernateResponse;

export function hibernationToTuple(m: HibernationMessage): readonly unknown[] {
  const regions = m.regions.map(({ region, term, index }) => [region, term, index]);
  if (m.type === "hibernate_request") {
    if (m.support === undefined) return [HIBERNATE_REQUEST, m.ts, regions];
    const { start, sentAt, isHeard, ackedStart, ackedNumber } = m.support;
    return [HIBERNATE_REQUEST, m.ts, regions, [start, sentAt, isHeard, ackedStart, ackedNumber]];
  }
  if (m.support === undefined) return [HIBERNATE_RESPONSE, m.ts, regions, m.rejected];
  const { requesterStart, sentAt, start, epoch, number } = m.support;
  const support = [requesterStart, sentAt, start, epoch, number];
  return [HIBERNATE_RESPONSE, m.ts, regions, m.rejected, support];
}

export function hibernationFromTuple(tuple: readonly unknown[]): HibernationMessage {
  const ts = expectTimestamp(tuple[1], "timestamp");
  const regions = expectList(tuple[2], idleRegion, "regions");
  if (tuple[0] === HIBERNATE_REQUEST) {
    const request = { type: "hibernate_request", ts, regions } as const;
    return tuple.length > 3 ? { ...request, support: supportRequest(tuple[3]) } : request;
  }
  const rejected = expectList(
    tuple[3],
    (id, what) => expectCount(id, what) as RegionId,
    "rejected",
  );
  const response = { type: "hibernate_response", ts, regions, rejected } as const;
  return tuple.length > 4 ? { ...response, support: supportResponse(tuple[4]) } : response;
}

function supportRequest(value: unknown): SupportRequest {
  const [start, sentAt, isHeard, ackedStart, ackedNumber] = expectTuple(value, 5, "support");
  return {
    start: expectCount(start, "start"),
    sentAt: expectTime(sentAt),
    isHeard: expectBoolean(isHeard, "isHeard"),
    ackedStart: expectCount(ackedStart, "acknowledged start"),
    ackedNumber: expectCount(ackedNumber, "acknowledged number"),
  };
}

function supportResponse(value: unknown): SupportResponse {
  const [requesterStart, sentAt, start, epoch, number] = expectTuple(value, 5, "support");
  return {
    requesterStart: expectCount(requesterStart, "requester's start"),
    sentAt: expectTime(sentAt),
    start: expectCount(start, "start"),
    epoch: expectCount(epoch, "epoch"),
    number: expectCount(number, "number"),
  };
}

const expectTime = (value: unknown): number =>
  Number.isFinite(value) ? (value as number) : malformed("sentAt: not a time");

function idleRegion(value: unknown, what: string): IdleRegion {
  const [region, term, index] = expectTuple(value, 3, what);
  return {
    region: expectCount(region, "region") as RegionId,
    term: expectCount(term, "term") as Term,
    index: expectCount(index, "index") as LogIndex,
  };
}
