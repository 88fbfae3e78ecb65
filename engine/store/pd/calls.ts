/** Calls to the placement driver (PD). Each is kept with its purpose until the response arrives. */
import type { RegionId, Term, Ticket } from "../../base/ids.ts";
import * as idMap from "../../base/id-map.ts";
import type { PdCall } from "../../protocol/services.ts";
import type { PendingPdCall, Purpose } from "./state.ts";
import { takeTicket } from "../context.ts";
import type { PdTurn } from "./turn.ts";
import { assert } from "../../base/assert.ts";

/** The fields by which two calls count as the same. */
interface Subject {
  readonly type: Purpose["type"];
  readonly region?: RegionId;
  readonly term?: Term;
}

const regionOf = ({ region }: Subject): number => region ?? 0;

const isSame = (a: Subject, b: Subject): boolean =>
  a.type === b.type && a.region === b.region && a.term === b.term;

export const isPdCallPending = ({ pd }: PdTurn, subject: Subject): boolean =>
  idMap
    .get(pd.calls.byRegion, regionOf(subject))
    ?.some(({ purpose }) => isSame(purpose, subject)) === true;

/** Calls PD unless the same call is in flight. */
export function callPdOnce(turn: PdTurn, purpose: Purpose, call: PdCall): void {
  if (!isPdCallPending(turn, purpose)) callPd(turn, purpose, call);
}

export function callPd(turn: PdTurn, purpose: Purpose, call: PdCall): void {
  const ticket = takeTicket(turn);
  const { byTicket, byRegion } = turn.pd.calls;
  const pending = { ticket, at: turn.now.monotonicMs, purpose };
  const region = regionOf(purpose);
  const others = idMap.get(byRegion, region);
  turn.pd.calls = {
    byTicket: idMap.set(byTicket, ticket, pending),
    byRegion: idMap.set(byRegion, region, others === undefined ? [pending] : [...others, pending]),
  };
  turn.effects.push({ type: "ask_placement", ticket, call });
}

/** Removes and returns the call that a response belongs to. */
export function takePdCall({ pd }: PdTurn, ticket: Ticket): PendingPdCall | undefined {
  const { byTicket, byRegion } = pd.calls;
  const pending = idMap.get(byTicket, ticket);
  if (pending === undefined) return undefined;
  const region = regionOf(pending.purpose);
  const calls = idMap.get(byRegion, region);
  assert(calls?.includes(pending) === true, "a PD call is answered once");
  pd.calls = {
    byTicket: idMap.remove(byTicket, ticket),
    byRegion:
      calls.length === 1
        ? idMap.remove(byRegion, region)
        : idMap.set(
            byRegion,
            region,
            calls.filter((call) => call !== pending),
          ),
  };
  return pending;
}
