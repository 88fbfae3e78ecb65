/**
 * The members tell each other their wall clocks, and the oracle follows the median. One wrong clock
 * of three therefore expires no value, whichever member leads.
 */
import { allows } from "../base/features.ts";
import type { PeerId } from "../base/ids.ts";
import type { Now } from "../base/time.ts";
import type { SlowClock } from "./catalog/command.ts";
import { findPeer, memberOf } from "./catalog/peers.ts";
import type { MemberClocks } from "./discovery-state.ts";
import { type AgreedNow, believed } from "./oracle/time-estimate.ts";
import type { PlacementState } from "./state.ts";
import type { Turn } from "./turn.ts";

const NO_CLOCKS: MemberClocks = {
  sent: undefined,
  steppedAtMs: -Infinity,
  heard: new Map(),
  receivedAtMs: new Map(),
};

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
  if (catalog.peers.length < 2) return;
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

/**
 * A delayed reading looks like a slow clock. After a pause or a partition, one reading arrives late
 * and the others right behind it. So only a reading that arrives at the usual interval after the
 * last one can show that a member's clock has fallen behind the receiver's.
 */
export function onClock({ draft, now }: Turn, member: PeerId, wallMs: number): void {
  const { monotonicMs } = now;
  const clocks = draft.discovery.clocks ?? NO_CLOCKS;
  const heard = new Map([...clocks.heard].filter(([id]) => isMember(draft, id)));
  const last = heard.get(member);
  const intervalMs = monotonicMs - (clocks.receivedAtMs.get(member) ?? -Infinity);
  const isUsual = intervalMs >= SEND_EVERY_MS / 2 && intervalMs <= SEND_EVERY_MS + TOLERANCE_MS;
  if (isUsual || wallMs >= now.wallMs - TOLERANCE_MS) heard.set(member, { monotonicMs, wallMs });
  else if (last !== undefined) {
    const leastMs = Math.min(wallAt(last, now), now.wallMs);
    heard.set(member, { monotonicMs, wallMs: Math.max(wallMs, leastMs) });
  }
  const receivedAtMs = new Map(clocks.receivedAtMs).set(member, monotonicMs);
  draft.discovery = { ...draft.discovery, clocks: { ...clocks, heard, receivedAtMs } };
}

const isMember = ({ catalog }: PlacementState, id: PeerId): boolean =>
  (findPeer(catalog.peers, id)?.role ?? "removed") !== "removed";

/** The wall clocks of this member and of those that it has heard, in ascending order. */
function knownClocks(state: PlacementState, now: Now): readonly (readonly [PeerId, number])[] {
  const others = [...(state.discovery.clocks?.heard ?? [])].filter(([id]) => isMember(state, id));
  return [[state.config.id, now] as const, ...others]
    .map(([id, clock]) => [id, wallAt(clock, now)] as const)
    .sort((a, b) => a[1] - b[1]);
}

/**
 * This member's wall clock if it agrees with the median. Of two in the middle the earlier counts,
 * because timestamps cannot go back.
 */
export function agreedNow(state: PlacementState, now: Now): AgreedNow {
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
  if (2 * earlier < members && 2 * later < members) return now;
  const all = knownClocks(state, now).map(([, wallMs]) => wallMs);
  const isOwn = 2 * earlier < members && 2 * later <= members;
  const wallMs = isOwn ? now.wallMs : all[(members - 1) >> 1]!;
  const spreadMs = Math.floor(all[members >> 1]! - wallMs);
  return { monotonicMs: now.monotonicMs, wallMs, spreadMs: spreadMs > TOLERANCE_MS ? spreadMs : 0 };
}

/** Whether a majority's clocks are known, so that this member's own cannot decide alone. */
export function knowsClocks({ catalog, config, discovery }: PlacementState): boolean {
  // In a new cluster, members of level 11 send their clocks only after this leader has raised it.
  if (!allows(catalog.level, "member_clocks")) return true;
  const voters = catalog.peers.filter(({ role }) => role === "voter").map(({ id }) => memberOf(id));
  const known = voters.filter((id) => id === config.id || discovery.clocks?.heard.has(id));
  return voters.length < 2 || 2 * known.length > voters.length;
}

/** The slowest clock, unless it agrees with `rightMs`. */
export function slowestClock(
  state: PlacementState,
  now: Now,
  rightMs: number,
): SlowClock | undefined {
  const [member, wallMs] = knownClocks(state, now)[0]!;
  const behindMs = believed(rightMs) - believed(wallMs);
  return behindMs > TOLERANCE_MS ? { member, behindMs } : undefined;
}

/** As `agreedNow`, with what the last leader has found out about a slow clock. */
export function firstNow(state: PlacementState, now: Now): AgreedNow {
  const agreed = agreedNow(state, now);
  const { wallMs, spreadMs = 0 } = agreed;
  const [stored, found] = [state.catalog.slowClock, slowestClock(state, now, wallMs + spreadMs)];
  if (spreadMs === 0 || stored === undefined || found?.member !== stored.member) return agreed;
  return { ...agreed, isUnchanged: Math.abs(found.behindMs - stored.behindMs) <= 2 * TOLERANCE_MS };
}

/** Until when the others may still confirm a step of this member's clock. */
export function unconfirmedUntilMs({ discovery }: PlacementState, now: Now): number {
  const clocks = discovery.clocks ?? NO_CLOCKS;
  return (hasStepped(clocks, now) ? now.monotonicMs : clocks.steppedAtMs) + CONFIRM_MS;
}
