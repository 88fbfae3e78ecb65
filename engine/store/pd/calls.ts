/** Calls to the placement driver (PD). Each is kept with its purpose until the response arrives. */
import { idKey } from "../../base/big-endian.ts";
import type { Key } from "../../base/bytes.ts";
import type { RegionId, Term, Ticket } from "../../base/ids.ts";
import * as tree from "../../base/tree.ts";
import type { PdCall } from "../../protocol/services.ts";
import type { PdCalls, PendingPdCall, Purpose } from "./state.ts";
import { takeTicket } from "../context.ts";
import type { PdTurn } from "./turn.ts";
import { assert } from "../../base/assert.ts";

/** The fields by which two calls count as the same. */
interface Subject {
  readonly type: Purpose["type"];
  readonly region?: RegionId;
  readonly term?: Term;
}

const keyOf = ({ type, region, term }: Subject): Key =>
  `${region ?? ""}/${term ?? ""}/${type}` as Key;

export const isPdCallPending = ({ pd }: PdTurn, subject: Subject): boolean =>
  pd.calls.counts.size > 0 && tree.has(pd.calls.counts, keyOf(subject));

/** Calls PD unless the same call is in flight. */
export function callPdOnce(turn: PdTurn, purpose: Purpose, call: PdCall): void {
  if (!isPdCallPending(turn, purpose)) callPd(turn, purpose, call);
}

export function callPd(turn: PdTurn, purpose: Purpose, call: PdCall): void {
  const ticket = takeTicket(turn);
  const { byTicket, counts } = turn.pd.calls;
  turn.pd.calls = {
    byTicket: tree.set(byTicket, idKey(ticket), { ticket, at: turn.now.monotonicMs, purpose }),
    counts: addCount(counts, purpose, 1),
  };
  turn.effects.push({ type: "ask_placement", ticket, call });
}

/** Removes and returns the call that a response belongs to. */
export function takePdCall({ pd }: PdTurn, ticket: Ticket): PendingPdCall | undefined {
  const { byTicket, counts } = pd.calls;
  const pending = tree.get(byTicket, idKey(ticket));
  if (pending === undefined) return undefined;
  pd.calls = {
    byTicket: tree.remove(byTicket, idKey(ticket)),
    counts: addCount(counts, pending.purpose, -1),
  };
  return pending;
}

function addCount(counts: PdCalls["counts"], subject: Subject, change: number): PdCalls["counts"] {
  const key = keyOf(subject);
  const count = (tree.get(counts, key) ?? 0) + change;
  assert(count >= 0, "a PD call is answered once");
  return count === 0 ? tree.remove(counts, key) : tree.set(counts, key, count);
}
