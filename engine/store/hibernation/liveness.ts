/** One keepalive per pair of stores replaces the Raft heartbeats of their hibernating regions. */
import type { StoreId } from "../../base/ids.ts";
import { ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import { NEVER_MS } from "../../raft/progress.ts";
import type { Contact } from "../../region/activity.ts";
import { setHibernation } from "./state.ts";
import type { HibernationTurn } from "./turn.ts";

const KEEPALIVE = { type: "hibernate_request", ts: ZERO_TIMESTAMP, regions: [] } as const;

/** Starts or continues the exchange of keepalives with `store`. */
export function watchStore(turn: HibernationTurn, store: StoreId): void {
  const seenAt = turn.replicas.activity.contacts.get(store)?.seenAt ?? NEVER_MS;
  setContact(turn, store, { seenAt, neededAt: turn.now.monotonicMs });
}

export function recordContact(turn: HibernationTurn, store: StoreId): void {
  const neededAt = turn.replicas.activity.contacts.get(store)?.neededAt;
  if (neededAt !== undefined) setContact(turn, store, { seenAt: turn.now.monotonicMs, neededAt });
}

/** Sends keepalives, and notices stores that have failed or returned. */
export function tickLiveness(turn: HibernationTurn, expiryMs: number): void {
  const now = turn.now.monotonicMs;
  const { heartbeatMs, electionMs } = turn.config.raft;
  const { keepaliveAt, silent: before } = turn.hibernation;
  const isDue = now - keepaliveAt >= heartbeatMs;
  const silent: StoreId[] = [];
  for (const [to, { seenAt, neededAt }] of turn.replicas.activity.contacts) {
    if (now - neededAt >= expiryMs) setContact(turn, to, undefined);
    else if (isDue) turn.effects.push({ type: "send", to, message: KEEPALIVE });
    if (now - seenAt >= electionMs) silent.push(to);
  }
  if (isDue) setHibernation(turn, { keepaliveAt: now });
  if (silent.length !== before.length || silent.some((store, i) => store !== before[i])) {
    setHibernation(turn, { silent, isFailoverDue: true });
  }
}

function setContact(
  { replicas }: HibernationTurn,
  store: StoreId,
  contact: Contact | undefined,
): void {
  const { awake, hibernating, queued } = replicas.activity;
  const contacts = new Map(replicas.activity.contacts);
  if (contact === undefined) contacts.delete(store);
  else contacts.set(store, contact);
  replicas.activity = { awake, hibernating, queued, contacts };
}
