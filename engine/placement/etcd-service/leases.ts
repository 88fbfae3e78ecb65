/**
 * Lease calls and expiry. Only the leader keeps deadlines, on its monotonic clock, so a renewal
 * writes nothing. A new leader gives every lease its full TTL: a lease may end late, never early.
 */
import * as tree from "../../base/tree.ts";
import { idKey } from "../../base/big-endian.ts";
import type {
  LeaseGrantRequest,
  LeaseKeepAliveRequest,
  LeaseTimeToLiveRequest,
} from "../../protocol/gen/etcdserverpb.ts";
import { leaseReadIndex, leaseTime } from "../../raft/query.ts";
import { type Answer, type CallContext, LATER, reply } from "../answer.ts";
import { type LeaseTimers, withOracle } from "../leadership.ts";
import { amend, type Turn } from "../turn.ts";
import { outOfRange } from "../etcd/errors.ts";
import { etcdOf } from "../etcd/gc-keys.ts";
import { leaderHeader, proposeEtcd } from "./key-call.ts";
import { MAX_TTL_SECONDS, MIN_TTL_SECONDS } from "../etcd/limits.ts";
import { findLease, type Lease } from "../etcd/store.ts";
import { composeTimestamp } from "../../base/timestamp.ts";
import { grant as grantTimestamps } from "../oracle/oracle.ts";

const CHECK_INTERVAL_MS = 250;
const MAX_EXPIRIES_PER_CHECK = 256;

export function grant(context: CallContext, { id, ttl }: LeaseGrantRequest): Answer {
  if (ttl > MAX_TTL_SECONDS) return outOfRange("too large lease TTL");
  const chosen = id === 0n ? newLeaseId(context) : id;
  if (chosen === undefined) return LATER;
  const ttlSeconds = Math.max(ttl, MIN_TTL_SECONDS);
  return proposeEtcd({ type: "grant", id: chosen, ttlSeconds });
}

/** A timestamp, which no restore or recovery of PD repeats. Undefined until a window is saved. */
function newLeaseId(context: CallContext): bigint | undefined {
  for (;;) {
    const next = grantTimestamps(context.leadership.oracle, 1);
    if (next === undefined) return undefined;
    context.leadership = withOracle(context.leadership, next.oracle);
    const id = BigInt.asUintN(63, composeTimestamp(next.granted.physical, next.granted.logical));
    if (findLease(etcdOf(context.catalog), id) === undefined) return id;
  }
}

/** A lease past its deadline is not renewed: its revocation may be in the log already. */
export function keepAlive(context: CallContext, { id }: LeaseKeepAliveRequest): Answer {
  const { catalog, leadership, now } = context;
  const timers = leadership.leaseTimers;
  const lease = findLease(etcdOf(catalog), id);
  const header = leaderHeader(context);
  if (lease === undefined || deadlineOf(timers, lease, now.monotonicMs) <= now.monotonicMs) {
    return reply("LeaseKeepAlive", { header, id, ttl: 0 });
  }
  const deadline = now.monotonicMs + lease.ttlSeconds * 1000;
  const deadlines = tree.set(timers.deadlines, idKey(lease.serial), deadline);
  context.leadership = { ...leadership, leaseTimers: { ...timers, deadlines } };
  return reply("LeaseKeepAlive", { header, id, ttl: lease.ttlSeconds });
}

export function timeToLive(context: CallContext, { id, keys }: LeaseTimeToLiveRequest): Answer {
  const lease = findLease(etcdOf(context.catalog), id);
  const header = leaderHeader(context);
  if (lease === undefined) {
    return reply("LeaseTimeToLive", { header, id, ttl: -1, grantedTTL: 0, keys: [] });
  }
  const nowMs = context.now.monotonicMs;
  const leftMs = deadlineOf(context.leadership.leaseTimers, lease, nowMs) - nowMs;
  return reply("LeaseTimeToLive", {
    header,
    id,
    ttl: Math.max(0, Math.floor(leftMs / 1000)),
    grantedTTL: lease.ttlSeconds,
    keys: keys ? Array.from(tree.entries(lease.keys), ([key]) => key) : [],
  });
}

export const list = (context: CallContext): Answer =>
  reply("LeaseLeases", {
    header: leaderHeader(context),
    leases: Array.from(tree.entries(etcdOf(context.catalog).leases), ([, { id }]) => ({ id })),
  });

/** Starts the timers of new leases, drops those of revoked ones, and proposes expiries. */
export function expireLeases(turn: Turn): void {
  const { catalog, leadership, raft } = turn.draft;
  const nowMs = turn.now.monotonicMs;
  if (catalog.etcd === undefined || leadership?.ready !== true) return;
  if (nowMs < leadership.leaseTimers.nextCheckMs) return;
  if (leaseReadIndex(raft, leaseTime(turn.now, raft.config)) === undefined) return;
  if (leadership.waiters.some(({ purpose }) => purpose.type === "lease_expiry")) return;
  const deadlines = tree.edit(tree.empty<number>());
  let expired = 0;
  for (const [, lease] of tree.entries(catalog.etcd.leases)) {
    const deadline = deadlineOf(leadership.leaseTimers, lease, nowMs);
    deadlines.set(idKey(lease.serial), deadline);
    if (deadline > nowMs || expired === MAX_EXPIRIES_PER_CHECK) continue;
    expired += 1;
    turn.proposals.push({
      command: { type: "etcd", command: { type: "revoke", id: lease.id, serial: lease.serial } },
      purpose: { type: "lease_expiry" },
    });
  }
  const nextCheckMs = nowMs + CHECK_INTERVAL_MS;
  amend(turn, { leaseTimers: { deadlines: deadlines.done(), nextCheckMs } });
}

const deadlineOf = ({ deadlines }: LeaseTimers, lease: Lease, nowMs: number): number =>
  tree.get(deadlines, idKey(lease.serial)) ?? nowMs + lease.ttlSeconds * 1000;
