/** Selects the rows of a recorder for a stretch of time, with earlier ones that overlap it. */
import { firstOf } from "../../base/collections.ts";
import type { World } from "../../kernel/world.ts";
import type { Timeline } from "./timeline.ts";
import type { Recorder } from "./recorder.ts";
import { firstAt, picked } from "./table.ts";

/** A stretch of time. */
export interface Window {
  readonly beginUs: number;
  readonly endUs: number;
}

/** How far before a window to search. Clients time out sooner (`workloads/session.ts`). */
export const REACH_US = 10_000_000;
/** Log lines before the stretch that come with it. */
const LINES_BEFORE = 60;

export function rowsIn(
  world: World,
  timeline: Recorder,
  window: Window,
): Pick<Timeline, "messages" | "calls" | "states" | "clocks" | "lines"> {
  const { calls, states, clocks } = timeline;
  return {
    messages: messagesIn(timeline, window),
    calls: picked(calls, reaching(calls.columns.beginUs, calls.columns.lastsUs, window, true)),
    states: picked(states, statesIn(timeline, window)),
    clocks: picked(clocks, clocksIn(timeline, world.servers.length, window)),
    lines: linesIn(world, window),
  };
}

export function messagesIn(timeline: Recorder, window: Window): Timeline["messages"] {
  const { columns, dropped } = timeline.messages;
  const rows = reaching(columns.sentUs, columns.delayUs, window, false);
  const place = new Map(rows.map((row, i) => [row + dropped, i]));
  const { row, delayUs } = timeline.copies.columns;
  const copyOf: number[] = [];
  const copyDelayUs: number[] = [];
  // Copies are in the order of what they are copies of.
  for (let i = firstAt(row, (rows[0] ?? Infinity) + dropped); i < row.length; i++) {
    const at = place.get(row[i] as number);
    if (at === undefined) continue;
    copyOf.push(at);
    copyDelayUs.push(delayUs[i] as number);
  }
  return { ...picked(timeline.messages, rows), copyOf, copyDelayUs };
}

/** Rows that overlap the window. A duration of -1 means `open`, or instantaneous. */
function reaching(beginUs: number[], lastsUs: number[], window: Window, open: boolean): number[] {
  const rows: number[] = [];
  const first = firstAt(beginUs, window.beginUs);
  for (let i = firstAt(beginUs, window.beginUs - REACH_US); i < first; i++) {
    const last = lastsUs[i] as number;
    const isIn = last < 0 ? open : (beginUs[i] as number) + last >= window.beginUs;
    if (isIn) rows.push(i);
  }
  const end = firstAt(beginUs, window.endUs + 1);
  for (let i = first; i < end; i++) rows.push(i);
  return rows;
}

/**
 * The rows of states within the window, and each member's last row and last role change before it.
 */
function statesIn({ states, roleChanges }: Recorder, window: Window): number[] {
  const { timeUs, node, group } = states.columns;
  const first = firstAt(timeUs, window.beginUs);
  const end = firstAt(timeUs, window.endUs + 1);
  const member = (row: number): number =>
    (node[row] as number) * 0x1000000 + (group[row] as number);
  const began = new Map<number, number>();
  for (const number of roleChanges) {
    const row = number - states.dropped;
    if (row >= first) break;
    if (row >= 0) began.set(member(row), row);
  }
  const before = new Set(began.values());
  const wanted = new Set(began.keys());
  for (let row = first - 1; row >= 0 && wanted.size > 0; row--) {
    if (wanted.delete(member(row))) before.add(row);
  }
  const rows = [...before].sort((a, b) => a - b);
  for (let row = first; row < end; row++) rows.push(row);
  return rows;
}

/** Rows of clocks within the window, and of each of `servers` the last one before it. */
function clocksIn({ clocks }: Recorder, servers: number, window: Window): number[] {
  const { timeUs, node } = clocks.columns;
  const first = firstAt(timeUs, window.beginUs);
  const held = new Map<number, number>();
  for (let row = first - 1; row >= 0 && held.size < servers; row--) {
    if (!held.has(node[row] as number)) held.set(node[row] as number, row);
  }
  const rows = [...held.values()].reverse();
  const end = firstAt(timeUs, window.endUs + 1);
  for (let row = first; row < end; row++) rows.push(row);
  return rows;
}

function linesIn({ trace: { lines } }: World, window: Window): Timeline["lines"] {
  const from = (timeUs: number): number =>
    firstOf(lines.length, (at) => (lines[at] as Timeline["lines"][number]).timeUs >= timeUs);
  return lines.slice(Math.max(0, from(window.beginUs) - LINES_BEFORE), from(window.endUs + 1));
}
