/**
 * The timelines of a session. Looking back needs nothing but the event log; going on from there
 * with something changed means the same seed again up to that event, then the change, then another
 * timeline: clients are asynchronous functions, whose progress nobody can copy.
 */
import { type UserAction, describeUserAction, type Operation } from "../live/user-action.ts";
import { perform } from "../live/perform.ts";
import { narrateNow } from "../../base/trace/trace.ts";
import { type EventLog, takeStock } from "../../runs/event-log.ts";
import { isAtEnd, type Session } from "./session.ts";

/** What was done to a run, and after how many events. */
export interface Change {
  readonly event: number;
  readonly deed: Exclude<UserAction, Operation>;
}

export interface Branch {
  readonly session: Session;
  readonly changes: readonly Change[];
}

/** Mutable. */
export interface Debugger {
  /** Begins the run anew. */
  readonly open: () => Promise<Session>;
  /** The first one is the run as it is. */
  readonly branches: Branch[];
  current: number;
}

export async function debuggerOf(open: () => Promise<Session>): Promise<Debugger> {
  return { open, branches: [{ session: await open(), changes: [] }], current: 0 };
}

export const branchOf = ({ branches, current }: Debugger): Branch => branches[current] as Branch;

/**
 * What came of a change: `over` where the run had ended, `pointless` where there was nothing to
 * change. Only `made` and `diverged` begin a timeline; the latter has not repeated what was before.
 */
export type Turnout = "made" | "diverged" | "over" | "pointless" | "interrupted";

/**
 * Begins a timeline that is the current one up to where one looks, with `deed` done to it there.
 */
export async function branchOff(debug: Debugger, userAction: Change["deed"]): Promise<Turnout> {
  const { session: before, changes: earlier } = branchOf(debug);
  const { at } = before;
  if (isAtEnd(before)) return "over";
  const session = await debug.open();
  const changes = earlier.filter(({ event }) => event <= at);
  for (const change of changes) {
    await session.reach(change.event);
    carryOut(session, change.deed);
  }
  if (!(await session.reach(at))) return "interrupted";
  if (!carryOut(session, userAction)) return "pointless";
  session.at = at;
  debug.branches.push({ session, changes: [...changes, { event: at, deed: userAction }] });
  debug.current = debug.branches.length - 1;
  return hashAt(session.eventLog, at) === hashAt(before.eventLog, at) ? "made" : "diverged";
}

/** False where that changes nothing. */
function carryOut({ world, eventLog }: Session, userAction: Change["deed"]): boolean {
  if (!perform(world, userAction)) return false;
  narrateNow(world, "fault", describeUserAction(userAction));
  takeStock(eventLog, world);
  return true;
}

const hashAt = ({ lows, highs }: EventLog, event: number): string =>
  `${highs[event - 1]} ${lows[event - 1]}`;

/** A line for each timeline; the current one is marked. */
export const tellBranches = ({ branches, current }: Debugger): string =>
  branches
    .map(({ changes, session }, i) => {
      const mark = i === current ? "*" : " ";
      const what = changes
        .map(({ event, deed: userAction }) => `#${event} ${describeUserAction(userAction)}`)
        .join("; ");
      return `${mark} ${i + 1}  at #${session.at}  ${what === "" ? "the original run" : what}\n`;
    })
    .join("");
