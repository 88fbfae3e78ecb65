/** Drawing data derived once from a timeline, in time order. */
import {
  CALL_ENDS,
  type CallEnd,
  OPERATION_ENDS,
  type Timeline,
  isDown,
  type MemberRole,
  ROLES,
  type Status,
  STATUSES,
} from "../../sim/runs/timeline/timeline.ts";
import { type KeptLines, placeBands } from "./bands.ts";
import { type Commit, commitsOf } from "./commits.ts";

/** The delivery outcome of a message. */
export type Delivery = "arrived" | "late" | "lost" | "dropped" | "underway";

/** A stretch of time of one node. */
export interface Span {
  readonly node: number;
  readonly beginUs: number;
  readonly endUs: number;
}

export interface RoleSpan extends Span {
  readonly group: number;
  readonly role: MemberRole;
  readonly term: number;
  /**
   * The line within its lane, from the top. Concurrent leaders and candidates each get their own.
   */
  line: number;
}

export interface StatusSpan extends Span {
  readonly status: Status;
}

export interface Bar extends Span {
  readonly kind: "call" | "operation";
  /** The row in the timeline's columns. */
  readonly row: number;
  readonly end: CallEnd | (typeof OPERATION_ENDS)[number];
  readonly text: string;
  /** Whether it is an operation that the violation is about. */
  readonly isAbout: boolean;
  /** Which of the lane's lines it is on, so that bars do not cover each other. */
  line: number;
}

/**
 * A message's relation to the violation: none (0), in its causal past, or also part of its group or
 * operations.
 */
export const PAST = 1;
export const CAUSE = 2;

/** One copy of a message. */
export interface Arrows {
  readonly count: number;
  readonly row: Uint32Array;
  readonly sentUs: Float64Array;
  /** When it arrives; where it is lost, when it was sent. */
  readonly endUs: Float64Array;
  readonly from: Uint16Array;
  readonly to: Uint16Array;
  readonly type: Uint16Array;
  readonly family: Uint8Array;
  readonly delivery: Uint8Array;
  /** 1 for further copies and for what they are copies of. */
  readonly doubled: Uint8Array;
  /** 0, `PAST` or `CAUSE`. */
  readonly past: Uint8Array;
  /** The longest delay, which bounds the search for visible arrows. */
  readonly longestUs: number;
}

export interface Scene {
  readonly timeline: Timeline;
  readonly arrows: Arrows;
  readonly groups: readonly number[];
  readonly roles: readonly RoleSpan[];
  /** By node: how many lines its leaders and candidates need. */
  readonly lines: readonly number[];
  readonly statuses: readonly StatusSpan[];
  readonly commits: readonly Commit[];
  readonly bars: readonly Bar[];
  /** When each begins, and the longest time any takes. */
  readonly barStarts: Float64Array;
  readonly longestBarUs: number;
  readonly types: readonly { readonly name: string; readonly count: number }[];
  readonly lateUs: number;
  /** Servers whose wall clocks are ever off by more than clocks usually are. */
  readonly astray: ReadonlySet<number>;
}

/** Offsets below this occur without faults and are not drawn. */
export const ASTRAY_US = 250_000;

export const DELIVERIES: readonly Delivery[] = ["arrived", "late", "lost", "dropped", "underway"];
export const FAMILIES = ["raft", "vote", "snapshot", "call", "other"] as const;
export type Family = (typeof FAMILIES)[number];

/** Scenes of several cuts of a timeline share `kept`. */
export function sceneOf(timeline: Timeline, kept: KeptLines = new Map()): Scene {
  const statuses = statusSpans(timeline);
  const lateUs = lateness(timeline.messages.delayUs);
  const counts = new Map<number, number>();
  for (const word of timeline.messages.type) counts.set(word, (counts.get(word) ?? 0) + 1);
  const groups = [...new Set(timeline.states.group)].sort((a, b) => a - b);
  const types = [...counts].map(([word, count]) => ({ name: timeline.words[word] ?? "", count }));
  const bars = barsOf(timeline);
  const roles = roleSpans(timeline);
  return {
    timeline,
    arrows: arrowsOf(timeline, statuses, lateUs),
    groups,
    roles,
    lines: placeBands(roles, timeline.nodes.length, kept),
    statuses,
    commits: commitsOf(timeline),
    bars,
    barStarts: Float64Array.from(bars, ({ beginUs }) => beginUs),
    longestBarUs: bars.reduce((most, one) => Math.max(most, one.endUs - one.beginUs), 0),
    types: types.sort((a, b) => b.count - a.count),
    lateUs,
    astray: new Set(
      timeline.clocks.node.filter(
        (_, row) => Math.abs(timeline.clocks.offsetUs[row] ?? 0) >= ASTRAY_US,
      ),
    ),
  };
}

/** Clients without operations, as most are in a shrunk run. */
export function idleClients({ timeline, bars, arrows }: Scene): ReadonlySet<number> {
  const busy = new Set(bars.map(({ node }) => node));
  for (const node of arrows.from) busy.add(node);
  for (const node of arrows.to) busy.add(node);
  return new Set(
    timeline.nodes.flatMap(({ kind }, node) => (kind === "client" && !busy.has(node) ? node : [])),
  );
}

/** The threshold for late messages: five times the typical delay, and above any normal latency. */
function lateness(delays: readonly number[]): number {
  const sorted = Float64Array.from(delays.filter((delay) => delay >= 0)).sort();
  return Math.max(50_000, 5 * (sorted[sorted.length >> 1] ?? 0));
}

function arrowsOf(timeline: Timeline, statuses: readonly StatusSpan[], lateUs: number): Arrows {
  const { messages, words, violation } = timeline;
  const copies = messages.copyOf.length;
  const count = messages.sentUs.length + copies;
  const rows = Uint32Array.from({ length: count }, (_, i) =>
    i < copies ? (messages.copyOf[i] as number) : i - copies,
  );
  const delays = Float64Array.from({ length: count }, (_, i) =>
    i < copies ? (messages.copyDelayUs[i] as number) : (messages.delayUs[i - copies] as number),
  );
  const order = Uint32Array.from({ length: count }, (_, i) => i);
  const sent = (i: number): number => messages.sentUs[rows[i] as number] as number;
  if (copies > 0)
    order.sort((a, b) => sent(a) - sent(b) || (rows[a] as number) - (rows[b] as number));
  const doubledRows = new Set(messages.copyOf);
  const callsAbout = new Set(
    timeline.calls.id.filter((_, row) =>
      isAbout(timeline, timeline.calls.from[row] as number, timeline.calls.beginUs[row] as number),
    ),
  );
  const families = words.map(familyOf);
  const downs = timeline.nodes.map((_, node) =>
    statuses.filter((one) => one.node === node && isDown(one.status)),
  );
  const arrows = {
    count,
    row: new Uint32Array(count),
    sentUs: new Float64Array(count),
    endUs: new Float64Array(count),
    from: new Uint16Array(count),
    to: new Uint16Array(count),
    type: new Uint16Array(count),
    family: new Uint8Array(count),
    delivery: new Uint8Array(count),
    doubled: new Uint8Array(count),
    past: new Uint8Array(count),
    longestUs: 0,
  };
  order.forEach((source, i) => {
    const row = rows[source] as number;
    const delay = delays[source] as number;
    const begin = messages.sentUs[row] as number;
    const end = begin + Math.max(0, delay);
    const to = messages.to[row] as number;
    arrows.row[i] = row;
    arrows.sentUs[i] = begin;
    arrows.endUs[i] = end;
    arrows.from[i] = messages.from[row] as number;
    arrows.to[i] = to;
    arrows.type[i] = messages.type[row] as number;
    arrows.family[i] = families[messages.type[row] as number] as number;
    const isAway = downs[to]?.some(({ beginUs, endUs }) => end > beginUs && end < endUs) === true;
    const isCall = (messages.call[row] as number) !== 0;
    let delivery: Delivery = delay > lateUs ? "late" : "arrived";
    if (delay < 0) delivery = "lost";
    else if (end > timeline.endUs) delivery = "underway";
    else if (isAway && !isCall) delivery = "dropped";
    arrows.delivery[i] = DELIVERIES.indexOf(delivery);
    arrows.doubled[i] = doubledRows.has(row) ? 1 : 0;
    const takenIn = delivery === "arrived" || delivery === "late";
    if (takenIn && violation !== undefined && end <= (violation.cutUs[to] as number)) {
      const isOfGroup = violation.group >= 0 && violation.group === messages.group[row];
      const isCause = isOfGroup || callsAbout.has(messages.call[row] as number);
      arrows.past[i] = isCause ? CAUSE : PAST;
    }
    arrows.longestUs = Math.max(arrows.longestUs, end - begin);
  });
  return arrows;
}

/** Whether what a client began then is part of an operation that the violation is about. */
const isAbout = ({ violation }: Timeline, node: number, timeUs: number): boolean =>
  violation?.operations.some(
    (one) => one.node === node && timeUs >= one.beginUs && timeUs <= one.endUs,
  ) === true;

function familyOf(type: string): number {
  let family: Family = "raft";
  if (/^(call|answer|cancel)/.test(type)) family = "call";
  else if (/vote|timeout_now/.test(type)) family = "vote";
  else if (/snapshot/.test(type)) family = "snapshot";
  else if (!/append|heartbeat|read_index/.test(type)) family = "other";
  return FAMILIES.indexOf(family);
}

function statusSpans({ statuses, nodes, endUs }: Timeline): StatusSpan[] {
  const spans: StatusSpan[] = [];
  nodes.forEach((_, node) => {
    const rows = statuses.node.flatMap((own, row) => (own === node ? row : []));
    rows.forEach((row, i) => {
      const next = rows[i + 1];
      const end = next === undefined ? endUs : (statuses.timeUs[next] as number);
      const status = STATUSES[statuses.status[row] as number] ?? "up";
      spans.push({ node, status, beginUs: statuses.timeUs[row] as number, endUs: end });
    });
  });
  return spans;
}

/** Terms in one role. They end with the process, also where it comes back in the same. */
function roleSpans({ states, statuses, endUs }: Timeline): RoleSpan[] {
  const open = new Map<string, Omit<RoleSpan, "endUs">>();
  const spans: RoleSpan[] = [];
  const close = (key: string, atUs: number): void => {
    const span = open.get(key);
    open.delete(key);
    if (span !== undefined) spans.push({ ...span, endUs: atUs });
  };
  let row = 0;
  const endProcesses = (untilUs: number): void => {
    for (; (statuses.timeUs[row] ?? Infinity) < untilUs; row++) {
      if (!isDown(STATUSES[statuses.status[row] as number])) continue;
      for (const [key, { node }] of open) {
        if (node === statuses.node[row]) close(key, statuses.timeUs[row] as number);
      }
    }
  };
  states.timeUs.forEach((timeUs, i) => {
    endProcesses(timeUs);
    const node = states.node[i] as number;
    const group = states.group[i] as number;
    const role = ROLES[states.role[i] as number] ?? "gone";
    const term = states.term[i] as number;
    const key = `${node}/${group}`;
    const last = open.get(key);
    if (last?.role === role && last.term === term) return;
    close(key, timeUs);
    if (role !== "gone") open.set(key, { node, group, role, term, beginUs: timeUs, line: 0 });
  });
  endProcesses(endUs);
  for (const key of open.keys()) close(key, endUs);
  return spans.sort((a, b) => a.beginUs - b.beginUs);
}

/** Calls and operations of clients, each on the first line of its lane that is free. */
function barsOf(timeline: Timeline): Bar[] {
  const { calls, operations, words, nodes, endUs } = timeline;
  const bars: Bar[] = [];
  const end = (begin: number, lasts: number): number => (lasts < 0 ? endUs : begin + lasts);
  const until = operationEnds(timeline);
  const batches = new Map<string, Bar>();
  operations.beginUs.forEach((beginUs, row) => {
    const outcome = OPERATION_ENDS[operations.end[row] as number] ?? "open";
    const node = operations.client[row] as number;
    const text = words[operations.text[row] as number] ?? "";
    // Simultaneous requests of a client share one bar.
    const batch = `${node} ${beginUs} ${outcome}`;
    const known = batches.get(batch);
    batches.set(batch, {
      kind: "operation",
      row,
      node,
      beginUs,
      endUs: Math.max(known?.endUs ?? 0, until[row] ?? endUs),
      end: outcome,
      text: known === undefined ? text : `${known.text}, ${text}`,
      isAbout: isAbout(timeline, node, beginUs),
      line: 0,
    });
  });
  for (const bar of batches.values()) bars.push(bar);
  calls.beginUs.forEach((beginUs, row) => {
    const node = calls.from[row] as number;
    if (nodes[node]?.kind !== "client") return;
    const note = words[calls.note[row] as number] ?? "";
    bars.push({
      kind: "call",
      row,
      node,
      beginUs,
      endUs: end(beginUs, calls.lastsUs[row] as number),
      end: CALL_ENDS[calls.end[row] as number] ?? "open",
      text: `${words[calls.method[row] as number] ?? ""}${note === "" ? "" : `: ${note}`}`,
      isAbout: false,
      line: 1,
    });
  });
  bars.sort((a, b) => a.beginUs - b.beginUs);
  const free: number[][] = nodes.map(() => []);
  for (const bar of bars) {
    if (bar.kind === "operation") continue;
    const lines = free[bar.node] as number[];
    let line = lines.findIndex((busyUntil) => busyUntil <= bar.beginUs);
    if (line < 0) line = Math.min(lines.length, 3);
    lines[line] = bar.endUs;
    bar.line = 1 + line;
  }
  return bars;
}

/** An unanswered operation ends when its client starts the next one. */
function operationEnds({ operations, endUs }: Timeline): number[] {
  const next = new Map<number, number>();
  return operations.beginUs
    .map((beginUs, row) => {
      const at = operations.beginUs.length - 1 - row;
      return [operations.beginUs[at] ?? beginUs, operations.lastsUs[at] ?? -1, at] as const;
    })
    .map(([beginUs, lastsUs, at]) => {
      const client = operations.client[at] as number;
      const limit = next.get(client) ?? endUs;
      next.set(client, beginUs);
      return lastsUs < 0 ? limit : beginUs + lastsUs;
    })
    .reverse();
}

/** Virtual time in seconds, as fine as `stepUs` needs. */
export function clockText(timeUs: number, stepUs = 1000): string {
  const digits = Math.max(0, Math.min(6, Math.ceil(6 - Math.log10(Math.max(1, stepUs)))));
  return `${(timeUs / 1e6).toFixed(digits)} s`;
}

/** How far a clock is off, in words. */
export const offText = (us: number): string =>
  `${lengthText(Math.abs(us))} ${us < 0 ? "behind" : "ahead"}`;

/** A duration in the unit that suits it. */
export function lengthText(us: number): string {
  if (Math.abs(us) < 1000) return `${Math.round(us)} µs`;
  if (Math.abs(us) < 1e6) return `${(us / 1000).toFixed(1)} ms`;
  return `${(us / 1e6).toFixed(2)} s`;
}
