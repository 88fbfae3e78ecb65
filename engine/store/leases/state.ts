/** The state of leases between stores (docs/design/raft.md#hibernation). Times are monotonic. */
import type { RegionId, StoreId, Ticket } from "../../base/ids.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import * as idMap from "../../base/id-map.ts";
import type { IdleRegion } from "../../region/lease-messages.ts";

export interface LeasesState {
  /** Requests that wait for responses, by region. */
  readonly polls: idMap.IdMap<Poll>;
  readonly keepaliveAt: number;
  /** The last number given to a response, or to an epoch of support. */
  readonly serial: number;
  /** The contacts that were silent at the last tick. */
  readonly silent: readonly StoreId[];
  /** Wakes the regions affected by a store that has failed or returned. */
  readonly failover: Pass;
  /** True if `silent` has changed since that pass began. */
  readonly isFailoverDue: boolean;
  /** Confirms leaderships. */
  readonly check: Pass;
  /** Where the pass continues that resolves the resolver's timestamp; 0 between passes. */
  readonly resolveFrom: number;
  /** The resolver's timestamp when the pass that resolves it began. */
  readonly checkedTs: Timestamp;
  /** Sends region heartbeats. */
  readonly report: Pass;
  /** When PD last asked for the heartbeats of all regions. */
  readonly fullReportAt: number;
  /** The elections and wake-ups in progress, by region. */
  readonly slots: idMap.IdMap<Slot>;
  /** The order in which queued replicas get slots, and the position in it. */
  readonly round: readonly RegionId[];
  readonly roundAt: number;
  readonly tickedAt: number | undefined;
  /** The write of the length of promises. A start needs one at most. */
  readonly promiseWrite: Ticket | undefined;
}

export interface Slot {
  readonly region: RegionId;
  readonly since: number;
  readonly hasCampaigned: boolean;
}

export interface Poll extends IdleRegion {
  readonly ts: Timestamp;
  readonly sentAt: number;
  readonly accepted: readonly StoreId[];
}

/** A pass over the hibernating replicas, spread over ticks. */
export interface Pass {
  readonly startedAt: number;
  /** The last region visited; undefined between passes. */
  readonly after: number | undefined;
}

const NO_PASS: Pass = { startedAt: Number.NEGATIVE_INFINITY, after: undefined };

export const initialLeases = (): LeasesState => ({
  polls: idMap.empty(),
  keepaliveAt: Number.NEGATIVE_INFINITY,
  serial: 0,
  silent: [],
  failover: NO_PASS,
  isFailoverDue: false,
  check: NO_PASS,
  resolveFrom: 0,
  checkedTs: ZERO_TIMESTAMP,
  report: NO_PASS,
  fullReportAt: Number.NEGATIVE_INFINITY,
  slots: idMap.empty(),
  round: [],
  roundAt: 0,
  tickedAt: undefined,
  promiseWrite: undefined,
});

export function setLeases(turn: { leases: LeasesState }, change: Partial<LeasesState>): void {
  const old = turn.leases;
  turn.leases = {
    polls: change.polls ?? old.polls,
    keepaliveAt: change.keepaliveAt ?? old.keepaliveAt,
    serial: change.serial ?? old.serial,
    silent: change.silent ?? old.silent,
    failover: change.failover ?? old.failover,
    isFailoverDue: change.isFailoverDue ?? old.isFailoverDue,
    check: change.check ?? old.check,
    resolveFrom: change.resolveFrom ?? old.resolveFrom,
    checkedTs: change.checkedTs ?? old.checkedTs,
    report: change.report ?? old.report,
    fullReportAt: change.fullReportAt ?? old.fullReportAt,
    slots: change.slots ?? old.slots,
    round: change.round ?? old.round,
    roundAt: change.roundAt ?? old.roundAt,
    tickedAt: change.tickedAt ?? old.tickedAt,
    promiseWrite: change.promiseWrite ?? old.promiseWrite,
  };
}
