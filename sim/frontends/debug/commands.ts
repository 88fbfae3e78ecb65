/** The commands of a debugger: a line in, text out. */
import { seconds, formatLine } from "../../base/trace/trace.ts";
import { describeUserAction } from "../live/user-action.ts";
import { eventText } from "./application.ts";
import { branchOf, branchOff, type Debugger, tellBranches } from "./branches.ts";
import { timeAt } from "../../runs/event-log.ts";
import { diff, node, nodes } from "./nodes.ts";
import { ORDERS, readOrder } from "./orders.ts";
import { pendingAt } from "./pending.ts";
import type { Session } from "./session.ts";
import { linesText, listText } from "./show.ts";
import { goTo, readCount, seek, stride, toViolation, where } from "./travel.ts";

export const HELP = `step [N|TIME]    forward by N events or a time (s)
back [N|TIME]    back by N events or a time (b)
goto EVENT|TIME  to a moment: "goto 5000", "goto 2.5s", "goto 2500ms" (g)
next TEXT        to the next event whose text contains TEXT (n)
prev TEXT        to the last one before (p)
violation        to where a check was violated, or the end of the run (v)
where            the moment and its event (w)
nodes            the application's processes and all servers, each in a line
node NAME        a server's clocks, disk and groups, as in "node store 1";
                 what a client waits for
node NAME PATH   any field of a server's state: "node store 1 region 2 raft";
                 "node store 1 state" has all of it
diff A [B] [NAME [PATH]]
                 what differs after A and after B (or now), which are events or
                 times: in all servers, in one, or in a part of its state
pending [TEXT]   pending events, without deadlines; or all with TEXT (e)
log [N]          the last lines of the log (l)
do ACTION        applies an action here and continues on a new branch
do               lists the actions
branches         the timelines
branch N         goes to another one
quit             (q)
`;

const SHORT: Readonly<Record<string, string>> = {
  s: "step",
  b: "back",
  g: "goto",
  n: "next",
  p: "prev",
  v: "violation",
  w: "where",
  e: "pending",
  l: "log",
};

export function promptOf(debug: Debugger): string {
  const { at, eventLog } = branchOf(debug).session;
  const timeline = debug.branches.length === 1 ? "" : ` (${debug.current + 1})`;
  return `${seconds(timeAt(eventLog, at))} #${at}${timeline}> `;
}

/** The command that begins like a word that is none, as a guess. */
function meant(word: string): string {
  const known = [...HELP.matchAll(/^([a-z]+)/gm)].map(([, name]) => name as string);
  const guess = known.find((name) => name.startsWith(word.slice(0, 2)));
  return guess === undefined ? "" : `, did you mean "${guess}"?`;
}

/** What a command says. Lists and tables keep to lines of `columns` characters. */
export async function answer(
  debug: Debugger,
  line: string,
  columns: number = Infinity,
): Promise<string> {
  const { session } = branchOf(debug);
  const [word = "", ...rest] = line.trim().split(/\s+/);
  const argument = rest.join(" ");
  const name = SHORT[word] ?? word;
  const count = readCount(argument);
  switch (name) {
    case "":
      return "";
    case "help":
      return HELP;
    case "step":
    case "back":
      return stride(session, argument, name === "step" ? 1 : -1);
    case "goto":
      return goTo(session, argument);
    case "next":
    case "prev":
      if (argument === "") return `${name}: which event?\n`;
      return seek(session, argument, name === "next" ? 1 : -1);
    case "violation":
      return toViolation(session);
    case "where":
      return where(session);
    case "nodes":
      return nodes(session);
    case "node":
      return node(session, argument, columns);
    case "diff":
      return diff(session, argument, columns);
    case "pending":
      return pending(session, argument, columns);
    case "log":
      return log(session, count ?? 10);
    case "do":
      return change(debug, argument);
    case "branches":
      return tellBranches(debug);
    case "branch":
      return turnTo(debug, count);
    default:
      return `unknown command "${word}"${meant(word)}; "help" lists them\n`;
  }
}

/**
 * What is on its way, the next first; only what has `text` in its words. Without one, deadlines of
 * calls are left out and counted: most of them come to calls that were answered long ago.
 */
function pending(session: Session, text: string, columns: number): string {
  const { eventLog, world, at } = session;
  const all = pendingAt(eventLog, world, at);
  const told = text === "" ? all.filter(({ event }) => event.type !== "deadline") : all;
  const lines = told
    .map(({ timeUs, event }) => `${seconds(timeUs)} ${eventText(world, event)}`)
    .filter((line) => line.includes(text));
  const deadlines = all.length - told.length;
  const more = deadlines > 0 ? [`… and ${deadlines} deadlines ("pending deadline")`] : [];
  if (lines.length + more.length > 0) return listText(lines, columns) + linesText(more, columns);
  return text === "" ? "nothing\n" : `nothing with "${text}"\n`;
}

async function change(debug: Debugger, words: string): Promise<string> {
  if (words === "") return ORDERS;
  const { servers, clients } = branchOf(debug).session.world;
  const namesOf = (named: readonly { readonly name: string }[]): string[] =>
    named.map(({ name }) => name);
  const userAction = readOrder(words, namesOf(servers), namesOf(clients));
  if (typeof userAction === "string") return `do: ${userAction}\n${ORDERS}`;
  const turnout = await branchOff(debug, userAction);
  if (turnout === "over") return 'do: the run is over here; go back first, as in "back 1s"\n';
  if (turnout === "interrupted") return "interrupted: nothing is changed\n";
  const what = describeUserAction(userAction);
  if (turnout === "pointless") return `do: nothing to change here: ${what}\n`;
  const warning =
    turnout === "made" ? "" : "the run has not repeated itself: it is not deterministic\n";
  return `${warning}timeline ${debug.branches.length}: ${what}\n`;
}

function turnTo(debug: Debugger, number: number | undefined): string {
  if (number === undefined || debug.branches[number - 1] === undefined) {
    return `branch: timelines 1 to ${debug.branches.length}\n`;
  }
  debug.current = number - 1;
  return where(branchOf(debug).session);
}

function log({ world, eventLog, at }: Session, count: number): string {
  const untilUs = eventLog.timesUs[at - 1] ?? 0;
  const lines = world.trace.lines.filter(({ timeUs }) => timeUs <= untilUs);
  return lines
    .slice(Math.max(0, lines.length - count))
    .map((l) => `${formatLine(l)}\n`)
    .join("");
}
