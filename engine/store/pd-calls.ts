/** Calls to the placement driver (PD). Each is kept with its purpose until the response arrives. */
import type { RegionId, Term } from "../base/ids.ts";
import type { PdCall } from "../protocol/services.ts";
import type { Purpose } from "./state.ts";
import { type StoreTurn, takeTicket } from "./turn.ts";

/** Whether a question for this purpose, and about the same thing, waits for its answer. */
export const isPdCallPending = ({ pd }: StoreTurn, purpose: Purpose): boolean =>
  pd.calls.some(({ purpose: other }) => isSame(other, purpose));

const isSame = (a: Purpose & About, b: Purpose & About): boolean =>
  a.type === b.type && a.region === b.region && a.term === b.term;

/** What some purposes name. */
interface About {
  readonly region?: RegionId;
  readonly term?: Term;
}

/** Asks the placement driver, unless it `isPdCallPending`. */
export function callPdOnce(turn: StoreTurn, purpose: Purpose, call: PdCall): void {
  if (!isPdCallPending(turn, purpose)) callPd(turn, purpose, call);
}

/** Asks the placement driver; the answer comes back with its purpose. */
export function callPd(turn: StoreTurn, purpose: Purpose, call: PdCall): void {
  const ticket = takeTicket(turn);
  turn.pd.calls = [...turn.pd.calls, { ticket, at: turn.now.monotonicMs, purpose }];
  turn.effects.push({ type: "ask_placement", ticket, call });
}
