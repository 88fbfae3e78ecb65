/** What a session tells of nodes: at a moment, and between two. */
import type { Machine } from "../../kernel/world.ts";
import { callWords } from "../../kernel/event-label.ts";
import { seconds } from "../../base/trace/trace.ts";
import { type Moment, momentAt, timeAt } from "../../runs/event-log.ts";
import { processesOf, processText } from "./application.ts";
import { type Look, lookAt, monotonicAt } from "./look.ts";
import { openCallsOf } from "./pending.ts";
import type { Session } from "./session.ts";
import { differenceLines, differences, linesText, listText, tableOf } from "./show.ts";
import { eventCalled } from "./travel.ts";
import { changesOf, follow, membersOf, textOf } from "./value.ts";

/** A line for each process of the application, and then for each server. */
export const nodes = (session: Session): string =>
  processesOf(session.world)
    .map((process) => `${process.name.padEnd(12)} ${processText(session, process)}\n`)
    .join("") + servers(session);

/** A line for each server: its status, and what it leads. */
const servers = (session: Session): string =>
  session.world.servers
    .map((machine) => {
      const { server, groups } = lookOf(session, machine);
      const leads = [...groups].filter(([, fields]) => fields.get("role") === "leader");
      const text = leads.length === 0 ? "" : `  leads ${leads.map(([name]) => name).join(", ")}`;
      return `${machine.name.padEnd(12)} ${server.get("status")}${text}\n`;
    })
    .join("");

/** A server, a field of its state, or a client: as the words name it. */
export function node(session: Session, words: string, columns: number): string {
  const { eventLog, at, world } = session;
  const [machine, path] = serverIn(session, words);
  if (machine === undefined) {
    const client = world.clients.find(({ name }) => name === words);
    return client === undefined ? noNode(session, words) : waits(session, client.node, columns);
  }
  if (path === "") {
    const nowMs = monotonicAt(momentOf(session, machine), timeAt(eventLog, at));
    const title = `${machine.name}, at ${nowMs} ms of its monotonic clock`;
    return linesText([title], columns) + tableOf(lookOf(session, machine), columns);
  }
  const { value: whole, problem } = memberOf(momentOf(session, machine), path);
  if (problem !== undefined) return linesText([`${machine.name} ${problem}`], columns);
  const members = [...membersOf(whole)];
  if (members.length === 0) return linesText([textOf(whole)], columns);
  const width = Math.max(...members.map(([name]) => name.length));
  return listText(
    members.map(([name, value]) => `${name.padEnd(width)}  ${textOf(value)}`),
    columns,
  );
}

/** What a client, or whoever asks, waits for. */
function waits({ eventLog, world, at }: Session, client: number, columns: number): string {
  const calls = openCallsOf(eventLog, world, at, client);
  if (calls.length === 0) return "has no open call\n";
  const lines = calls.map(({ untilUs, call }) => {
    const asked = Object.entries(call.request.request).filter(([name]) => name !== "context");
    const what = textOf(Object.fromEntries(asked));
    return `waits until ${seconds(untilUs)} for ${callWords(world, call)}: ${what}`;
  });
  return listText(lines, columns);
}

/**
 * `A [B] [NAME [PATH]]`: what differs after two events, the second of which may be the present one;
 * in all servers, in one, or in a field of its state.
 */
export function diff(session: Session, words: string, columns: number): string {
  const { eventLog, at, world } = session;
  const [first = "", second = ""] = words.split(" ");
  const from = eventCalled(eventLog, first);
  const to = eventCalled(eventLog, second);
  const known = eventLog.events.length;
  if (from === undefined || from > known || (to ?? 0) > known) {
    return `diff: events from 0 to ${known}, or times to ${seconds(timeAt(eventLog, known))}\n`;
  }
  const name = words.slice(first.length + (to === undefined ? 0 : second.length + 1)).trim();
  const [machine, path] = serverIn(session, name);
  if (machine === undefined && name !== "") return noNode(session, name);
  const told =
    machine !== undefined && path !== ""
      ? memberDifference(session, machine, path, [from, to ?? at], columns)
      : (machine === undefined ? world.servers : [machine])
          .flatMap((one) => {
            const before = lookOf(session, one, from);
            return differences(one.name, before, lookOf(session, one, to ?? at));
          })
          .map((difference) => linesText(differenceLines(difference, columns)))
          .join("");
  return told === "" ? "nothing differs\n" : told;
}

function memberDifference(
  session: Session,
  machine: Machine,
  path: string,
  [from, to]: readonly [number, number],
  columns: number,
): string {
  const before = memberOf(momentOf(session, machine, from), path);
  const after = memberOf(momentOf(session, machine, to), path);
  // What is there at one of the moments only is new, or gone.
  if (before.problem !== undefined && after.problem !== undefined) {
    return linesText([`${machine.name} ${after.problem}`], columns);
  }
  return listText([...changesOf(before.value, after.value, path)], columns);
}

/**
 * What is at a path of a server's state, or why nothing is. Regions stand where one looks first.
 */
function memberOf(
  { state }: Moment,
  path: string,
): { readonly value: unknown; readonly problem: string | undefined } {
  if (state === undefined) return { value: undefined, problem: "is down and has no state" };
  const root = "replicas" in state ? { region: state.replicas.byId, ...state } : state;
  const { value, rest } = follow(root, path === "state" ? "" : path);
  if (rest === "") return { value, problem: undefined };
  const names = [...membersOf(value)].map(([name]) => name);
  const problem = `has no "${rest}" there; it has ${names.join(", ") || "no parts"}`;
  return { value: undefined, problem };
}

const momentOf = ({ eventLog, at }: Session, { node: number }: Machine, event = at): Moment =>
  momentAt(eventLog, number, event) as Moment;

const lookOf = (session: Session, machine: Machine, event = session.at): Look =>
  lookAt(momentOf(session, machine, event), timeAt(session.eventLog, event));

/** The server whose name the words begin with, and what else they say. */
function serverIn({ world }: Session, words: string): readonly [Machine | undefined, string] {
  const machine = world.servers.find(({ name }) => `${words} `.startsWith(`${name} `));
  return [machine, words.slice((machine?.name.length ?? 0) + 1)];
}

const noNode = ({ world }: Session, words: string): string =>
  `no node "${words}": ${[...new Set([...processesOf(world), ...world.servers, ...world.clients])].map(({ name }) => name).join(", ")}\n`;
