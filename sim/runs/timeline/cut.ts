/** A slice of a running simulation's timeline, including rows that start earlier and overlap it. */
import type { World } from "../../kernel/world.ts";
import { traceText } from "../../base/trace/trace.ts";
import {
  CALL_NAMES,
  MESSAGE_NAMES,
  namedIn,
  nodesOf,
  operationsOf,
  REACH_US,
  STATE_NAMES,
  violationOf,
  type Window,
} from "./assemble.ts";
import { type Timeline, TIMELINE_VERSION, type TimelineViolation } from "./timeline.ts";
import type { Recorder } from "./recorder.ts";
import { firstAt, firstOf, named, type Table } from "./table.ts";

/** Log lines before the stretch that come with it. */
const LINES_BEFORE = 60;

/** `scenario` is the title; `violation` what `violationIn` gave, where there is one. */
export function cutOut(
  world: World,
  timeline: Recorder,
  scenario: string,
  window: Window,
  violation: TimelineViolation | undefined,
): Timeline {
  const nodes = nodesOf(world);
  const names = nodes.map(({ name }) => name);
  const words = [...timeline.words.keys()];
  const known = new Map<string, number>();
  const word = (text: string): number => {
    const number = known.get(text) ?? words.push(text) - 1;
    known.set(text, number);
    return number;
  };
  const operations = operationsOf(world, timeline.operations, names, window, word);
  const statuses = named(timeline.statuses, ["timeUs", "node", "status"]);
  const clocks = picked(timeline.clocks, clocksIn(timeline.clocks, world.servers.length, window));
  return {
    version: TIMELINE_VERSION,
    scenario,
    seed: world.seed,
    trace: traceText(world.trace),
    events: world.events,
    endUs: world.timeUs,
    healedUs: undefined,
    nodes,
    words,
    messages: messagesIn(timeline, window),
    calls: named(picked(timeline.calls, reaching(timeline.calls, 1, 2, window, true)), CALL_NAMES),
    operations,
    statuses,
    states: named(picked(timeline.states, statesIn(timeline, window)), STATE_NAMES),
    clocks: named(clocks, ["timeUs", "node", "offsetUs"]),
    faults: timeline.faults.map((fault) => ({
      ...fault,
      endUs: Math.min(fault.endUs, world.timeUs),
      nodes: namedIn(fault.text, names),
    })),
    lines: linesIn(world, window),
    violation,
    leftOut: {
      messages: timeline.messages.dropped,
      calls: timeline.calls.dropped,
      states: timeline.states.dropped,
    },
  };
}

/** The violation with its causal past, by all that is kept; undefined where nothing is violated. */
export function violationIn(world: World, timeline: Recorder): TimelineViolation | undefined {
  const { violation } = world.checks;
  if (violation === undefined) return undefined;
  const names = nodesOf(world).map(({ name }) => name);
  const messages = messagesIn(timeline, { beginUs: 0, endUs: Infinity });
  const statuses = named(timeline.statuses, ["timeUs", "node", "status"]);
  return violationOf(violation, names, messages, statuses);
}

function messagesIn(timeline: Recorder, window: Window): Timeline["messages"] {
  const { dropped } = timeline.messages;
  const rows = reaching(timeline.messages, 0, 7, window, false);
  const place = new Map(rows.map((row, i) => [row + dropped, i]));
  const { row, delayUs } = named(timeline.copies, ["row", "delayUs"]);
  const copyOf: number[] = [];
  const copyDelayUs: number[] = [];
  // Copies are in the order of what they are copies of.
  for (let i = firstAt(row, (rows[0] ?? Infinity) + dropped); i < row.length; i++) {
    const at = place.get(row[i] as number);
    if (at === undefined) continue;
    copyOf.push(at);
    copyDelayUs.push(delayUs[i] as number);
  }
  return { ...named(picked(timeline.messages, rows), MESSAGE_NAMES), copyOf, copyDelayUs };
}

/** Rows that overlap the window. A duration of -1 means `open`, or instantaneous. */
function reaching(
  table: Table,
  begins: number,
  lasts: number,
  window: Window,
  open: boolean,
): number[] {
  const beginUs = table.columns[begins] as number[];
  const lastsUs = table.columns[lasts] as number[];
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
 * Rows of states within the window, and what held when it began: last row and last turn of each.
 */
function statesIn({ states, turns }: Recorder, window: Window): number[] {
  const [timeUs, node, group] = states.columns as [number[], number[], number[]];
  const first = firstAt(timeUs, window.beginUs);
  const end = firstAt(timeUs, window.endUs + 1);
  const member = (row: number): number =>
    (node[row] as number) * 0x1000000 + (group[row] as number);
  const began = new Map<number, number>();
  for (const number of turns) {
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
function clocksIn({ columns }: Table, servers: number, window: Window): number[] {
  const [timeUs, node] = columns as [number[], number[]];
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

/** The table with these rows only. */
function picked({ columns, dropped }: Table, rows: readonly number[]): Table {
  const from = rows[0] ?? 0;
  const unbroken = (rows.at(-1) ?? from - 1) - from + 1 === rows.length;
  return {
    dropped,
    columns: columns.map((column) =>
      unbroken ? column.slice(from, from + rows.length) : rows.map((row) => column[row] as number),
    ),
  };
}
