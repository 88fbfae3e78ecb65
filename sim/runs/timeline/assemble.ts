/** Assembles the timeline of a run, or of a stretch of it, from its recorder. */
import type { Key } from "../../../engine/base/bytes.ts";
import { firstOf } from "../../base/collections.ts";
import type { World } from "../../kernel/world.ts";
import { AUDITOR, isProber } from "../../kernel/names.ts";
import { type Record, historyOf } from "../../checkers/history.ts";
import { traceText } from "../../base/trace/trace.ts";
import { type Arrival, coneOf } from "./cone.ts";
import { messagesIn, REACH_US, rowsIn, type Window } from "./cut.ts";
import {
  type Timeline,
  TIMELINE_VERSION,
  type TimelineFault,
  type TimelineNode,
  type TimelineViolation,
  isDown,
  type OperationColumns,
  OPERATION_ENDS,
  STATUSES,
} from "./timeline.ts";
import { type Recorder, wordOf } from "./recorder.ts";
import { asRehearsal } from "./rehearsal.ts";
import { transactionsOf, type NotedOperation } from "./transactions.ts";
import { displayName } from "../../base/labels.ts";
import { kindNote } from "../../checkers/check-kinds.ts";

/** Instantaneous faults, whose duration is ignored. */
const MOMENTARY = ["clock_drift", "clock_step", "transfer_leader", "damage"];

/** Builds the timeline of a finished run. */
export function develop(world: World, timeline: Recorder, scenario: string): Timeline {
  const nodes: TimelineNode[] = [...nodesOf(world), { name: AUDITOR, kind: "client" }];
  const names = nodes.map(({ name }) => name);
  const [{ healedUs }, violation] = [timeline, violationIn(world, timeline, nodes)];
  const window = { beginUs: world.trace.originUs, endUs: Infinity };
  const noted = notedIn(world, timeline);
  return asRehearsal(world, {
    ...cutOut(world, timeline, scenario, window, violation, { nodes, noted }),
    healedUs,
    faults: timeline.faults.map((fault) => faultOf(fault, names, healedUs ?? world.timeUs)),
  });
}

/**
 * Builds the timeline of one window of a run, which may still continue. `scenario` is the title.
 */
export function cutOut(
  world: World,
  timeline: Recorder,
  scenario: string,
  window: Window,
  violation: TimelineViolation | undefined,
  {
    nodes = nodesOf(world),
    noted = timeline.operations,
  }: { nodes?: readonly TimelineNode[]; noted?: readonly NotedOperation[] } = {},
): Timeline {
  const names = nodes.map(({ name }) => name);
  const words = new Map(timeline.words);
  const operations = operationsOf(world, noted, names, window, (text) => wordOf({ words }, text));
  return {
    version: TIMELINE_VERSION,
    scenario,
    seed: world.seed,
    trace: traceText(world.trace),
    events: world.events,
    endUs: world.timeUs,
    healedUs: undefined,
    nodes,
    words: [...words.keys()],
    ...rowsIn(world, timeline, window),
    operations,
    statuses: timeline.statuses.columns,
    faults: timeline.faults.map((fault) => ({
      ...fault,
      endUs: Math.min(fault.endUs, world.timeUs),
      nodes: namedIn(fault.text, names),
    })),
    violation,
    leftOut: {
      messages: timeline.messages.dropped,
      calls: timeline.calls.dropped,
      states: timeline.states.dropped,
    },
  };
}

/** Servers and clients as lanes, in the order of their numbers in the network. */
export const nodesOf = (world: World): TimelineNode[] =>
  [...world.servers, ...world.clients].map(({ name, ...one }): TimelineNode => {
    if ("kind" in one) return { name, kind: one.kind };
    return { name, kind: "client", ...(one.guest && { isApplication: true }) };
  });

function faultOf(
  fault: Omit<TimelineFault, "nodes">,
  names: readonly string[],
  end: number,
): TimelineFault {
  const { type, timeUs, text } = fault;
  const endUs = MOMENTARY.includes(type) ? timeUs : Math.min(fault.endUs, Math.max(end, timeUs));
  return { type: displayName(type), timeUs, endUs, text, nodes: namedIn(text, names) };
}

/** The nodes that a text names. */
export function namedIn(text: string, names: readonly string[]): number[] {
  return names.flatMap((name, i) => {
    for (let at = text.indexOf(name); at >= 0; at = text.indexOf(name, at + 1)) {
      if (!/\d/.test(text[at + name.length] ?? "")) return i;
    }
    return [];
  });
}

/** Operations that clients recorded; for other clients, transactions inferred from their calls. */
function notedIn(world: World, { operations, transactions }: Recorder): readonly NotedOperation[] {
  const told = new Set(operations.map(({ client }) => client));
  const others = transactionsOf(world, transactions).filter(
    ({ client }) => !told.has(client) && !isProber(client),
  );
  return [...operations, ...others];
}

const ALWAYS: Window = { beginUs: 0, endUs: Infinity };

/**
 * Operations within `window` by start time, from `noted` and the raw key histories. `word` interns
 * strings.
 */
export function operationsOf(
  world: World,
  noted: readonly NotedOperation[],
  names: readonly string[],
  window: Window,
  word: (text: string) => number,
): OperationColumns {
  const all: NotedOperation[] = noted.filter(
    ({ beginUs, endUs }) => beginUs <= window.endUs && endUs >= window.beginUs,
  );
  for (const [key, records] of historyOf(world).keys) {
    const begunUs = (at: number): number => (records[at] as Record).startUs;
    const first = firstOf(records.length, (at) => begunUs(at) >= window.beginUs - REACH_US);
    for (let at = first; at < records.length && begunUs(at) <= window.endUs; at++) {
      const record = records[at] as Record;
      if (record.endUs >= window.beginUs) all.push(rawOperation(key, record));
    }
  }
  // Ties keep their order.
  all.sort((a, b) => a.beginUs - b.beginUs);
  return {
    beginUs: all.map(({ beginUs }) => beginUs),
    lastsUs: all.map(({ beginUs, endUs }) => (endUs === Infinity ? -1 : endUs - beginUs)),
    client: all.map(({ client }) => names.indexOf(client)),
    text: all.map(({ text }) => word(text)),
    end: all.map(({ end }) =>
      OPERATION_ENDS.indexOf(end === "open" || end === "unknown" ? "outcome unknown" : end),
    ),
  };
}

const rawOperation = (key: Key, record: Record): NotedOperation => ({
  client: record.client,
  beginUs: record.startUs,
  endUs: record.endUs,
  text: describe(key, record),
  end: record.refused ? "refused" : record.endUs === Infinity ? "open" : "answered",
});

function describe(key: Key, one: Record): string {
  const value = (number: number): string => (number === 0 ? "nothing" : `value ${number}`);
  const isAnswered = !one.refused && one.endUs !== Infinity;
  if (one.type === "write")
    return one.value === 0 ? `delete ${key}` : `put ${value(one.value)} at ${key}`;
  if (one.type === "read") return isAnswered ? `read ${key}: ${value(one.seen)}` : `read ${key}`;
  const text = `swap ${value(one.expected)} for ${value(one.value)} at ${key}`;
  return isAnswered && !one.swapped ? `${text}: finds ${value(one.seen)}` : text;
}

/** The violation with its causal past, by all that is kept; undefined where nothing is violated. */
export function violationIn(
  world: World,
  timeline: Recorder,
  lanes: readonly TimelineNode[] = nodesOf(world),
): TimelineViolation | undefined {
  if (world.checks.violation === undefined) return undefined;
  const {
    check,
    text,
    detail,
    about,
    timeUs: foundUs,
    happenedUs: timeUs,
  } = world.checks.violation;
  const names = lanes.map(({ name }) => name);
  const [messages, statuses] = [messagesIn(timeline, ALWAYS), timeline.statuses.columns];
  const { operations = [], group = -1 } = about;
  const last = operations.filter(({ endUs }) => endUs === timeUs).map(({ client }) => client);
  const nodes = [...new Set([...(about.nodes ?? []), ...last])].map((name) => names.indexOf(name));
  const spans = operations.map(({ client, beginUs, endUs }) => {
    return { node: names.indexOf(client), beginUs, endUs: Math.min(endUs, timeUs) };
  });
  const cutUs = coneOf(names.length, arrivalsOf(messages, statuses, timeUs), [
    ...nodes.map((node) => ({ node, timeUs })),
    ...spans.map(({ node, endUs }) => ({ node, timeUs: endUs })),
  ]);
  return {
    check: displayName(check),
    timeUs,
    foundUs,
    text: text + kindNote(check),
    detail,
    nodes,
    group,
    operations: spans,
    cutUs,
  };
}

/** All copies that arrived up to `untilUs` where there was a process to take them. */
export function arrivalsOf(
  messages: Timeline["messages"],
  statuses: Timeline["statuses"],
  untilUs: number,
): Arrival[] {
  const { sentUs, from, to, delayUs, copyOf, copyDelayUs } = messages;
  const down = downtimes(statuses);
  const arrivals: Arrival[] = [];
  const add = (row: number, delay: number): void => {
    const sent = sentUs[row] as number;
    const arrivedUs = sent + delay;
    const target = to[row] as number;
    if (delay < 0 || arrivedUs > untilUs) return;
    if (down.get(target)?.some(([begin, end]) => arrivedUs > begin && arrivedUs < end)) return;
    arrivals.push({ from: from[row] as number, to: target, sentUs: sent, arrivedUs });
  };
  delayUs.forEach((delay, row) => add(row, delay));
  copyOf.forEach((row, i) => add(row, copyDelayUs[i] as number));
  return arrivals;
}

/** By node, when there was no process. */
function downtimes(statuses: Timeline["statuses"]): Map<number, [number, number][]> {
  const all = new Map<number, [number, number][]>();
  statuses.timeUs.forEach((timeUs, i) => {
    const node = statuses.node[i] as number;
    const own = all.getOrInsertComputed(node, () => []);
    const last = own.at(-1);
    if (last !== undefined && last[1] === Infinity) last[1] = timeUs;
    if (isDown(STATUSES[statuses.status[i] as number])) own.push([timeUs, Infinity]);
  });
  return all;
}
