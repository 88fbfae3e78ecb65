/**
 * Detects failed stores. Hibernating regions send no Raft heartbeats, so each pair of stores that
 * shares such regions exchanges keepalives instead. A store is *silent* if no lease message has
 * come from it for an election timeout plus its grace period (`grace.ts`).
 */
import type { StoreId } from "../../base/ids.ts";
import { ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import { NEVER_MS } from "../../raft/progress.ts";
import { type StoreContact, withContactOf } from "../../region/activity.ts";
import { graceForStore } from "./grace.ts";
import { setLeases } from "./state.ts";
import { leaseRequest } from "./support-exchange.ts";
import type { LeasesTurn } from "./turn.ts";

/** Starts or continues the exchange of keepalives with `store`. */
export function watchStore(turn: LeasesTurn, store: StoreId): void {
  const { seenAt = NEVER_MS, given, received } = turn.replicas.activity.contacts.get(store) ?? {};
  setContact(turn, store, { seenAt, neededAt: turn.now.monotonicMs, given, received });
}

/** Notes that a lease message has arrived from `store`, if that store is being watched. */
export function recordContact(turn: LeasesTurn, store: StoreId): void {
  const contact = turn.replicas.activity.contacts.get(store);
  if (contact === undefined) return;
  const { neededAt, given, received } = contact;
  setContact(turn, store, { seenAt: turn.now.monotonicMs, neededAt, given, received });
}

/**
 * Sends the keepalives that are due, and requests a failover check if the set of silent stores has
 * changed. Keepalives to a store end when no region has needed them for `expiryMs`.
 */
export function tickLiveness(turn: LeasesTurn, expiryMs: number): void {
  const now = turn.now.monotonicMs;
  const { heartbeatMs, electionMs } = turn.regionConfig.raft;
  const { keepaliveAt, silent: previouslySilent } = turn.leases;
  const isKeepaliveDue = now - keepaliveAt >= heartbeatMs;
  const silent: StoreId[] = [];
  for (const [to, { seenAt, neededAt, given, received }] of turn.replicas.activity.contacts) {
    const isSilent = now - seenAt >= electionMs + graceForStore(turn, to);
    const mayHaveOpenPromise = !isSilent || now - seenAt < electionMs + turn.promises.extraMs;
    const isNeeded = now - neededAt < expiryMs;
    const hasSupport = given !== undefined || received !== undefined;
    if (isNeeded) {
      if (isKeepaliveDue)
        turn.effects.push({
          type: "send",
          to,
          message: leaseRequest(turn, to, ZERO_TIMESTAMP, []),
        });
    } else if (!mayHaveOpenPromise || !hasSupport) {
      // A contact with support records a promise not to vote, and the order of the responses.
      // It may therefore be dropped only when the store is silent and every promise has expired.
      setContact(turn, to, undefined);
    }
    if (isSilent) silent.push(to);
  }
  if (isKeepaliveDue) setLeases(turn, { keepaliveAt: now });
  const hasChanged =
    silent.length !== previouslySilent.length ||
    silent.some((store, i) => store !== previouslySilent[i]);
  if (hasChanged) setLeases(turn, { silent, isFailoverDue: true });
}

function setContact(
  { replicas }: LeasesTurn,
  store: StoreId,
  contact: StoreContact | undefined,
): void {
  replicas.activity = withContactOf(replicas.activity, store, contact);
}
