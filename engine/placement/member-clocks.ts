/**
 * The members tell each other their wall clocks, and the oracle follows the median. One wrong clock
 * of three therefore expires no value, whichever member leads.
 */
import { allows } from "../base/features.ts";
import type { PeerId } from "../base/ids.ts";
import type { Now } from "../base/time.ts";
import { findPeer, memberOf } from "./catalog/peers.ts";
import type { MemberClocks } from "./discovery-state.ts";
import { believed } from "./oracle.ts";
import type { PlacementState } from "./state.ts";
import type { Turn } from "./turn.ts";

const NO_CLOCKS: MemberClocks = { sent: undefined, steppedAtMs: -Infinity, heard: new Map() };

const SEND_EVERY_MS = 500;
/** Clocks that differ by less agree. It covers the delay of a message. */
const TOLERANCE_MS = 500;
/** After a step, the others have this long to report the same, as after a common suspension. */
const CONFIRM_MS = 300;

export const wallAt = (earlier: Now, now: Now): number =>
  earlier.wallMs + now.monotonicMs - earlier.monotonicMs;

const hasStepped = ({ sent }: MemberClocks, now: Now): boolean =>
  sent !== undefined && Math.abs(now.wallMs - wallAt(sent, now)) > TOLERANCE_MS;

/** Sends the wall clock at intervals, and at once after a step. */
export function sendClock({ draft, now, effects }: Turn): void {
  const { catalog, config, discovery } = draft;
  if (catalog.peers.length < 2 || !allows(catalog.level, "member_clocks")) return;
  const clocks = discovery.clocks ?? NO_CLOCKS;
  const isStep = hasStepped(clocks, now);
  if (!isStep && now.monotonicMs - (clocks.sent?.monotonicMs ?? -Infinity) < SEND_EVERY_MS) return;
  const steppedAtMs = isStep ? now.monotonicMs : clocks.steppedAtMs;
  draft.discovery = { ...discovery, clocks: { ...clocks, sent: now, steppedAtMs } };
  const message = { type: "clock", wallMs: believed(now.wallMs) } as const;
  for (const { id, role } of catalog.peers) {
    if (role !== "removed" && memberOf(id) !== config.id)
      effects.push({ type: "send", to: memberOf(id), message });
  }
}

export function onClock({ draft, now }: Turn, member: PeerId, wallMs: number): void {
  const clocks = draft.discovery.clocks ?? NO_CLOCKS;
  const heard = new Map([...clocks.heard].filter(([id]) => isMember(draft, id)));
  heard.set(member, { monotonicMs: now.monotonicMs, wallMs });
  draft.discovery = { ...draft.discovery, clocks: { ...clocks, heard } };
}

const isMember = ({ catalog }: PlacementState, id: PeerId): boolean =>
  (findPeer(catalog.peers, id)?.role ?? "removed") !== "removed";

/**
 * `now` itself if this member's wall clock agrees with the median. Of two in the middle the earlier
 * counts, because timestamps cannot go back.
 */
export function agreedNow(state: PlacementState, now: Now): Now {
  const heard = state.discovery.clocks?.heard;
  if (heard === undefined) return now;
  let [members, earlier, later] = [1, 0, 0];
  for (const [id, clock] of heard) {
    if (!isMember(state, id)) continue;
    const differenceMs = wallAt(clock, now) - now.wallMs;
    members += 1;
    if (differenceMs < -TOLERANCE_MS) earlier += 1;
    else if (differenceMs > TOLERANCE_MS) later += 1;
  }
  if (2 * earlier < members && 2 * later <= members) return now;
  const others = [...heard].filter(([id]) => isMember(state, id));
  const all = [now.wallMs, ...others.map(([, clock]) => wallAt(clock, now))].sort((a, b) => a - b);
  return { monotonicMs: now.monotonicMs, wallMs: all[(members - 1) >> 1]! };
}

/** Until when the others may still confirm a step of this member's clock. */
export function unconfirmedUntilMs({ discovery }: PlacementState, now: Now): number {
  const clocks = discovery.clocks ?? NO_CLOCKS;
  return (hasStepped(clocks, now) ? now.monotonicMs : clocks.steppedAtMs) + CONFIRM_MS;
}
