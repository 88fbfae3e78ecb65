/** One keepalive per pair of stores replaces the Raft heartbeats of their hibernating regions. */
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

export function recordContact(turn: LeasesTurn, store: StoreId): void {
  const contact = turn.replicas.activity.contacts.get(store);
  if (contact === undefined) return;
  const { neededAt, given, received } = contact;
  setContact(turn, store, { seenAt: turn.now.monotonicMs, neededAt, given, received });
}

/** Sends keepalives, and notices stores that have failed or returned. */
export function tickLiveness(turn: LeasesTurn, expiryMs: number): void {
  const now = turn.now.monotonicMs;
  const { heartbeatMs, electionMs } = turn.regionConfig.raft;
  const { keepaliveAt, silent: before } = turn.leases;
  const isDue = now - keepaliveAt >= heartbeatMs;
  const silent: StoreId[] = [];
  for (const [to, { seenAt, neededAt, given, received }] of turn.replicas.activity.contacts) {
    const isSilent = now - seenAt >= electionMs + graceForStore(turn, to);
    const mayPromise = !isSilent || now - seenAt < electionMs + turn.promises.extraMs;
    if (now - neededAt < expiryMs) {
      if (isDue)
        turn.effects.push({
          type: "send",
          to,
          message: leaseRequest(turn, to, ZERO_TIMESTAMP, []),
        });
    } else if (!mayPromise || (given ?? received) === undefined) {
      // Until it is silent, a promise or the order of responses may depend on the contact.
      setContact(turn, to, undefined);
    }
    if (isSilent) silent.push(to);
  }
  if (isDue) setLeases(turn, { keepaliveAt: now });
  if (silent.length !== before.length || silent.some((store, i) => store !== before[i])) {
    setLeases(turn, { silent, isFailoverDue: true });
  }
}

function setContact(
  { replicas }: LeasesTurn,
  store: StoreId,
  contact: StoreContact | undefined,
): void {
  replicas.activity = withContactOf(replicas.activity, store, contact);
}
