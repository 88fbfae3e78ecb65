/**
 * The messages of leases between stores, each for many regions. Only a new store of level 11
 * sends them without `support`, until it has learned the cluster's level.
 *
 *   hibernate_request   [6, timestamp, [[region, term, index], …], support?]
 *     support           [start, sentAt, isHeard, acknowledged start, acknowledged number]
 *   hibernate_response  [7, timestamp, [[region, term, index], …], [rejected region, …], support?]
 *     support           [requester's start, sentAt, start, epoch, number, promiseMs?]
 *
 * With support, the regions are one flat list: [region, term, index, region, …].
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

export const LEASE_REQUEST = 6;
export const LEASE_RESPONSE = 7;

/** The sender leads `region` in `term`, and its log ends at `index`. */
export interface IdleRegion {
  readonly region: RegionId;
  readonly term: Term;
  readonly index: LogIndex;
}

/** Asks followers to hibernate, or to go on doing so. Without regions it is a keepalive. */
export interface LeaseRequest {
  readonly type: "hibernate_request";
  /** The timestamp that the leaders want to resolve, or 0. */
  readonly ts: Timestamp;
  readonly regions: readonly IdleRegion[];
  readonly support?: SupportRequest | undefined;
}

/** Asks for support (`support.ts`). A store's `start` is a random number that each start draws. */
export interface SupportRequest {
  readonly start: number;
  /** This time is on the sender's monotonic clock. */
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
  /** The length of the promises, unless it is the default (`raft/promise.ts`). */
  readonly promiseMs?: number;
}

export interface LeaseResponse {
  readonly type: "hibernate_response";
  readonly ts: Timestamp;
  /** The regions that hibernate on the sender. */
  readonly regions: readonly IdleRegion[];
  /** With `support`, also those that have woken since they accepted. */
  readonly rejected: readonly RegionId[];
  readonly support?: SupportResponse | undefined;
}

export type LeaseMessage = LeaseRequest | LeaseResponse;

export function leaseMessageToTuple(m: LeaseMessage): readonly unknown[] {
  const regions: unknown[] = [];
  for (const { region, term, index } of m.regions) {
    if (m.support === undefined) regions.push([region, term, index]);
    else regions.push(region, term, index);
  }
  if (m.type === "hibernate_request") {
    if (m.support === undefined) return [LEASE_REQUEST, m.ts, regions];
    const { start, sentAt, isHeard, ackedStart, ackedNumber } = m.support;
    return [LEASE_REQUEST, m.ts, regions, [start, sentAt, isHeard, ackedStart, ackedNumber]];
  }
  if (m.support === undefined) return [LEASE_RESPONSE, m.ts, regions, m.rejected];
  const { requesterStart, sentAt, start, epoch, number, promiseMs } = m.support;
  const support = [requesterStart, sentAt, start, epoch, number];
  if (promiseMs !== undefined) support.push(promiseMs);
  return [LEASE_RESPONSE, m.ts, regions, m.rejected, support];
}

export function leaseMessageFromTuple(tuple: readonly unknown[]): LeaseMessage {
  const ts = expectTimestamp(tuple[1], "timestamp");
  const hasSupport = tuple.length > (tuple[0] === LEASE_REQUEST ? 3 : 4);
  const regions = hasSupport ? flatRegions(tuple[2]) : expectList(tuple[2], idleRegion, "regions");
  if (tuple[0] === LEASE_REQUEST) {
    return hasSupport
      ? { type: "hibernate_request", ts, regions, support: supportRequest(tuple[3]) }
      : { type: "hibernate_request", ts, regions };
  }
  const rejected = expectList(
    tuple[3],
    (id, what) => expectCount(id, what) as RegionId,
    "rejected",
  );
  return hasSupport
    ? { type: "hibernate_response", ts, regions, rejected, support: supportResponse(tuple[4]) }
    : { type: "hibernate_response", ts, regions, rejected };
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
  const hasLength = Array.isArray(value) && value.length === 6;
  const items = expectTuple(value, hasLength ? 6 : 5, "support");
  const [requesterStart, sentAt, start, epoch, number, promiseMs] = items;
  const support = {
    requesterStart: expectCount(requesterStart, "requester's start"),
    sentAt: expectTime(sentAt),
    start: expectCount(start, "start"),
    epoch: expectCount(epoch, "epoch"),
    number: expectCount(number, "number"),
  };
  return hasLength ? { ...support, promiseMs: expectCount(promiseMs, "promiseMs") } : support;
}

const expectTime = (value: unknown): number =>
  Number.isFinite(value) ? (value as number) : malformed("sentAt: not a time");

const idleRegion = (value: unknown, what: string): IdleRegion =>
  regionAt(expectTuple(value, 3, what), 0);

function flatRegions(value: unknown): readonly IdleRegion[] {
  if (!Array.isArray(value)) return malformed("regions: not a list");
  const regions: IdleRegion[] = [];
  for (let at = 0; at < value.length; at += 3) regions.push(regionAt(value, at));
  return regions;
}

const regionAt = (items: readonly unknown[], at: number): IdleRegion => ({
  region: expectCount(items[at], "region") as RegionId,
  term: expectCount(items[at + 1], "term") as Term,
  index: expectCount(items[at + 2], "index") as LogIndex,
});
