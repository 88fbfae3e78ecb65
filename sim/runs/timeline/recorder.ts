/**
 * Records a run for its timeline, without affecting it. With recording off, the cost is one
 * comparison per event.
 */
import type { RaftState } from "../../../engine/raft/state.ts";
import { leaseValid } from "../../../engine/raft/lease.ts";
import type { StoreMessage } from "../../../engine/store/types.ts";
import type { PlacementMessage } from "../../../engine/placement/types.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import { EPOCH_MS, readClock } from "../../clock/clock.ts";
import type { Call, Client, Machine, Outcome, World, WorldEvent } from "../../kernel/world.ts";
import {
  CALL_ENDS,
  type CallEnd,
  type MemberRole,
  ROLES,
  type Status,
  STATUSES,
  type Timeline,
  type TimelineFault,
} from "./timeline.ts";
import { type Table, addRow, tableOf } from "./table.ts";
import {
  noteAnswered,
  noteAsked,
  type TransactionNotes,
  transactionNotes,
  type NotedOperation,
} from "./transactions.ts";
import { clientState } from "../../cluster/client-state.ts";
import { absences } from "../../cluster/deployment.ts";
import { withStoreNames } from "../../kernel/names.ts";
import { perRun, on } from "../../kernel/run-state.ts";
import { EVENT_HANDLED, PACKET_SENT, CALL_ENDED } from "../../kernel/events.ts";
import { FAULT_INJECTED } from "../../faults/definition.ts";
import type { Packet } from "../../network/state.ts";

/** Each table keeps this many rows. Together they take at most a few hundred megabytes. */
export const MAX_ROWS = 400_000;
/** Clocks are sampled at this interval, and get a row when their offset has changed by the step. */
const CLOCK_EVERY_US = 50_000;
const CLOCK_STEP_US = 5000;

/** Mutable: one for each run that is recorded. */
export interface Recorder {
  readonly words: Map<string, number>;
  readonly messages: Table<Exclude<keyof Timeline["messages"], "copyOf" | "copyDelayUs">>;
  /** Further copies of messages, by the number of the message. */
  readonly copies: Table<"row" | "delayUs">;
  readonly calls: Table<keyof Timeline["calls"]>;
  /** Maps each call in progress to its number in the table. */
  readonly open: Map<number, number>;
  readonly statuses: Table<keyof Timeline["statuses"]>;
  readonly states: Table<keyof Timeline["states"]>;
  readonly clocks: Table<keyof Timeline["clocks"]>;
  readonly faults: Omit<TimelineFault, "nodes">[];
  /** Operations that no history of the checkers knows, as they end. */
  readonly operations: NotedOperation[];
  readonly transactions: TransactionNotes;
  /** Rows of `states`, by number, at which a member takes another role or term. */
  readonly roleChanges: number[];
  /** The last recorded values, indexed by node. */
  readonly lastStatus: Status[];
  readonly lastClock: number[];
  readonly lastReplicas: unknown[];
  /** By node, then by group. */
  readonly lastMembers: Map<number, Member>[];
  nextClockUs: number;
  healedUs: number | undefined;
}

interface Member {
  readonly raft: RaftState;
  readonly state: MemberState;
}

/** What the table `states` records of a member of a Raft group. */
interface MemberState {
  readonly role: MemberRole;
  readonly term: number;
  readonly leader: number;
  readonly commit: number;
  readonly applied: number;
  readonly hasLease: boolean;
}

export const recorderOf = (): Recorder => ({
  words: new Map([["", 0]]),
  messages: tableOf("sentUs", "from", "to", "type", "group", "term", "call", "delayUs"),
  copies: tableOf("row", "delayUs"),
  calls: tableOf("id", "beginUs", "lastsUs", "from", "to", "method", "group", "end", "note"),
  open: new Map(),
  statuses: tableOf("timeUs", "node", "status"),
  states: tableOf(
    "timeUs",
    "node",
    "group",
    "role",
    "term",
    "leader",
    "commit",
    "applied",
    "lease",
  ),
  clocks: tableOf("timeUs", "node", "offsetUs"),
  faults: [],
  operations: [],
  transactions: transactionNotes(),
  roleChanges: [],
  lastStatus: [],
  lastClock: [],
  lastReplicas: [],
  lastMembers: [],
  nextClockUs: 0,
  healedUs: undefined,
});

/** Records a sent packet. `copies` has the arrival times, and is empty if it is lost. */
function notePacket(
  timeline: Recorder,
  timeUs: number,
  packet: Packet,
  copies: readonly number[],
  carries: StoreMessage | PlacementMessage | WorldEvent,
): void {
  const { from, to } = packet;
  const type = packet.type.name;
  let group = -1;
  let term = -1;
  let id = 0;
  let counted = copies.length;
  if (carries.type === "raft") {
    group = "region" in carries ? carries.region : 0;
    term = "term" in carries.message ? Number(carries.message.term) : -1;
  } else if ("call" in carries) {
    const { call } = carries;
    id = call.id;
    group = groupOf(call);
    if (carries.type === "request") noteCall(timeline, timeUs, call, group);
    // Only requests are repeated (`transport.ts`).
    else counted = Math.min(1, counted);
    if (carries.type === "cancel") endCall(timeline, timeUs, call.id, "cancelled", "");
  }
  const [first] = copies;
  const delay = first === undefined ? -1 : first - timeUs;
  const values = [timeUs, from, to, wordOf(timeline, type), group, term, id, delay];
  const row = addRow(timeline.messages, MAX_ROWS, values);
  for (let i = 1; i < counted; i++) {
    addRow(timeline.copies, MAX_ROWS, [row, (copies[i] as number) - timeUs]);
  }
}

function noteCall(timeline: Recorder, timeUs: number, call: Call, group: number): void {
  noteAsked(timeline.transactions, timeUs, call);
  const method = wordOf(timeline, call.request.method);
  const { from, to } = call;
  // `endCall` replaces these three values.
  const [lastsUs, end, note] = [-1, 0, 0];
  const row = [call.id, timeUs, lastsUs, from, to.node, method, group, end, note];
  timeline.open.set(call.id, addRow(timeline.calls, MAX_ROWS, row));
}

/** Notes what the caller was told. */
function noteOutcome(timeline: Recorder, world: World, call: Call, outcome: Outcome): void {
  const { timeUs } = world;
  noteAnswered(timeline.transactions, timeUs, call, outcome);
  switch (outcome.type) {
    case "reply": {
      const problem = problemOf(outcome.reply.response as Record<string, unknown>);
      return endCall(
        timeline,
        timeUs,
        call.id,
        problem === "" ? "answered" : "error",
        withStoreNames(world, problem),
      );
    }
    case "refused":
      return endCall(
        timeline,
        timeUs,
        call.id,
        "refused",
        `${outcome.code} ${withStoreNames(world, outcome.message)}`,
      );
    default:
      return endCall(timeline, timeUs, call.id, "lost", "");
  }
}

function endCall(timeline: Recorder, timeUs: number, id: number, end: CallEnd, note: string): void {
  const row = timeline.open.get(id);
  if (row === undefined) return;
  // A caller that runs out of time cancels first and is told of the loss then.
  if (end !== "cancelled") timeline.open.delete(id);
  const { columns, dropped } = timeline.calls;
  const at = row - dropped;
  if (at < 0) return;
  columns.lastsUs[at] = timeUs - columns.beginUs[at]!;
  columns.end[at] = CALL_ENDS.indexOf(end);
  columns.note[at] = wordOf(timeline, note);
}

/** Records the statuses, Raft states and clocks that an event has changed. */
export function noteEvent(timeline: Recorder, world: World, event: WorldEvent): void {
  if (world.phase !== "safety") timeline.healedUs ??= world.timeUs;
  for (const machine of world.servers) {
    const status = machine.status === "broken" ? absenceOf(world, machine) : machine.status;
    if (timeline.lastStatus[machine.node] !== status)
      noteStatus(timeline, world.timeUs, { node: machine.node, status });
  }
  for (const client of world.clients) {
    const status = clientStatus(world, client);
    // After the faults a stopped client is a program that has exited, not a crash.
    if (status === "down" && world.phase !== "safety") continue;
    if ((timeline.lastStatus[client.node] ?? "up") !== status)
      noteStatus(timeline, world.timeUs, { node: client.node, status });
  }
  const machine = serverOf(world, event);
  if (machine !== undefined) noteMembers(timeline, world, machine);
  if (world.timeUs < timeline.nextClockUs) return;
  timeline.nextClockUs = world.timeUs + CLOCK_EVERY_US;
  for (const server of world.servers) noteClock(timeline, world, server);
}

function absenceOf(world: World, machine: Machine): Status {
  const absence = absences(world).get(machine) ?? "broken";
  return absence === "spare" ? "not added" : absence;
}

function clientStatus({ pausedClients, timeUs }: World, client: Client): Status {
  const untilUs = pausedClients.get(client) ?? 0;
  return untilUs === Infinity ? "down" : untilUs > timeUs ? "paused" : "up";
}

function noteStatus(
  timeline: Recorder,
  timeUs: number,
  { node, status }: { readonly node: number; readonly status: Status },
): void {
  timeline.lastStatus[node] = status;
  addRow(timeline.statuses, MAX_ROWS, [timeUs, node, STATUSES.indexOf(status)]);
  if (status !== "down") return;
  timeline.lastMembers[node]?.clear();
  timeline.lastReplicas[node] = undefined;
}

/** All clocks stand still in the time that a deployment skips, which makes none of them wrong. */
function noteClock(timeline: Recorder, world: World, { node, clock }: Machine): void {
  const { timeUs } = world;
  const passedUs = timeUs - clientState(world).skippedUs;
  const offsetUs = (readClock(clock, timeUs).wallMs - EPOCH_MS) * 1000 - passedUs;
  const last = timeline.lastClock[node];
  if (last !== undefined && Math.abs(last - offsetUs) < CLOCK_STEP_US) return;
  timeline.lastClock[node] = offsetUs;
  addRow(timeline.clocks, MAX_ROWS, [timeUs, node, offsetUs]);
}

function noteMembers(timeline: Recorder, world: World, machine: Machine): void {
  if (machine.state === undefined) return;
  const members = (timeline.lastMembers[machine.node] ??= new Map<number, Member>());
  if (machine.kind === "placement") {
    const { raft } = machine.state;
    return noteMember(timeline, world, machine, 0, raft, raft.applied);
  }
  const replicas = machine.state.replicas.byId;
  if (timeline.lastReplicas[machine.node] === replicas) return;
  timeline.lastReplicas[machine.node] = replicas;
  let count = 0;
  for (const replica of idMap.values(replicas)) {
    count += 1;
    const { region, raft, applied } = replica;
    noteMember(timeline, world, machine, region.id, raft, applied);
  }
  if (members.size <= count) return;
  const present = new Set<number>(idMap.values(replicas).map(({ region }) => region.id));
  for (const [group, { state }] of members) {
    if (present.has(group)) continue;
    members.delete(group);
    const gone = stateRow(world, machine, group, { ...state, role: "gone" });
    timeline.roleChanges.push(addRow(timeline.states, MAX_ROWS, gone));
  }
}

function noteMember(
  timeline: Recorder,
  world: World,
  machine: Machine,
  group: number,
  raft: RaftState,
  applied: number,
): void {
  const members = timeline.lastMembers[machine.node]!;
  const last = members.get(group);
  if (last?.raft === raft && last.state.applied === applied) return;
  const { role, term, leader, commit } = raft;
  const now = readClock(machine.clock, world.timeUs).monotonicMs;
  const hasLease = role === "leader" && leaseValid(raft, now);
  const state: MemberState = { role, term, leader, commit, applied, hasLease };
  members.set(group, { raft, state });
  if (last !== undefined && isSameState(last.state, state)) return;
  const number = addRow(timeline.states, MAX_ROWS, stateRow(world, machine, group, state));
  if (last?.state.role !== role || last.state.term !== term) timeline.roleChanges.push(number);
}

const isSameState = (a: MemberState, b: MemberState): boolean =>
  (Object.keys(a) as (keyof MemberState)[]).every((field) => a[field] === b[field]);

function stateRow(world: World, { node }: Machine, group: number, state: MemberState): number[] {
  const { term, leader, commit, applied, hasLease } = state;
  const role = ROLES.indexOf(state.role);
  return [world.timeUs, node, group, role, term, leader, commit, applied, Number(hasLease)];
}

/** At which server an event happens, if any. */
function serverOf({ servers }: World, event: WorldEvent): Machine | undefined {
  if ("machine" in event) return event.machine;
  if (event.type === "message") return servers[event.to];
  if (!("call" in event)) return undefined;
  return event.type === "request" || event.type === "cancel"
    ? event.call.to
    : servers[event.call.from];
}

function groupOf({ request: { request } }: Call): number {
  const { context } = request as { readonly context?: { readonly regionId?: unknown } | undefined };
  return context === undefined ? -1 : Number(context.regionId ?? -1);
}

/** A short name for the error in a response, or "" if it has none. */
function problemOf(response: Readonly<Record<string, unknown>>): string {
  const region = response["regionError"];
  if (typeof region === "object" && region !== null) return `region error: ${fieldOf(region)}`;
  const error = response["error"];
  if (typeof error === "string" && error !== "") return error.slice(0, 80);
  if (typeof error === "object" && error !== null) return fieldOf(error);
  const [first] = Array.isArray(response["errors"]) ? (response["errors"] as unknown[]) : [];
  return typeof first === "object" && first !== null ? fieldOf(first) : "";
}

/** Which field of an error message is set. */
function fieldOf(error: object): string {
  const set = Object.entries(error).find(([, value]) => typeof value === "object" && value);
  if (set !== undefined) return set[0];
  const text = Object.values(error).find((value) => typeof value === "string" && value !== "");
  return typeof text === "string" ? text.slice(0, 80) : "error";
}

/** Interns a string and returns its index. */
export const wordOf = ({ words }: Pick<Recorder, "words">, text: string): number =>
  words.getOrInsertComputed(text, () => words.size);

const recording = perRun<{ recorder?: Recorder }>(() => ({}));

export const activeRecorder = (world: World): Recorder | undefined => recording(world).recorder;

export function recordTimeline(world: World, timeline: Recorder): void {
  recording(world).recorder = timeline;
  on(world, EVENT_HANDLED, (_, event) => noteEvent(timeline, world, event));
  on(world, PACKET_SENT, ({ timeUs }, ...sent) => notePacket(timeline, timeUs, ...sent));
  on(world, CALL_ENDED, (_, ...ended) => noteOutcome(timeline, world, ...ended));
  on(world, FAULT_INJECTED, ({ timeUs }, type, text, lastsUs) => {
    timeline.faults.push({ type, timeUs, endUs: timeUs + lastsUs, text });
  });
}
