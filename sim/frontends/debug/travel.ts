/** Going through a run: by events, by virtual time, and to what somebody looks for. */
import { seconds } from "../../base/trace/trace.ts";
import { type EventLog, eventsUntil, timeAt } from "../../runs/event-log.ts";
import { clientLinesAt, eventText } from "./application.ts";
import { isAtEnd, type Session } from "./session.ts";
import { displayName } from "../../base/labels.ts";
import { kindNote } from "../../checkers/check-kinds.ts";
import { parseDurationMs } from "../../../engine/base/duration.ts";

/** Events that are run before somebody looks whether it is enough. */
const PIECE = 1000;

/** What `250us`, `2500ms` and `2.5s` are in microseconds; undefined for anything else. */
function readSpan(text: string): number | undefined {
  const ms = parseDurationMs(text);
  return ms === undefined ? undefined : Math.round(1000 * ms);
}

/** A whole number that may be one of an event. */
export const readCount = (text: string): number | undefined =>
  /^\d{1,9}$/.test(text) ? Number(text) : undefined;

/** The event that `5000` or `2.5s` names; Infinity for a time to which the run has not come. */
export function eventCalled(eventLog: EventLog, text: string): number | undefined {
  const timeUs = readSpan(text);
  if (timeUs === undefined) return readCount(text);
  const isKnown = timeUs <= timeAt(eventLog, eventLog.events.length);
  return isKnown ? eventsUntil(eventLog, timeUs) : Infinity;
}

/** To an event, or to the end of the run where there are fewer. */
export async function go(session: Session, event: number): Promise<string> {
  const isThere = await session.reach(event);
  session.at = Math.min(Math.max(event, 0), session.eventLog.events.length);
  return `${isThere ? "" : "interrupted\n"}${where(session)}`;
}

/** Goes to an event's number or to a time. */
export async function goTo(session: Session, to: string): Promise<string> {
  const count = readCount(to);
  if (count !== undefined) return go(session, count);
  const timeUs = readSpan(to);
  if (timeUs === undefined) return `goto: an event, or a time like 2.5s or 2500ms\n`;
  return go(session, await eventAt(session, timeUs));
}

/** So many events or so much time forwards, or backwards where `by` is -1; without `far`, one. */
export async function stride(session: Session, far: string, by: 1 | -1): Promise<string> {
  const { at, eventLog } = session;
  const count = far === "" ? 1 : readCount(far);
  if (count !== undefined) return go(session, at + by * count);
  const us = readSpan(far);
  if (us === undefined) return `neither a number of events nor a time like 250ms: ${far}\n`;
  const event = await eventAt(session, timeAt(eventLog, at) + by * us);
  // Where nothing happens for so long, a step leads to what happens next.
  return go(session, by === 1 ? Math.max(event, at + 1) : event);
}

/** How many events are over at a virtual time: runs until then. */
async function eventAt(session: Session, timeUs: number): Promise<number> {
  const { events } = session.eventLog;
  while (session.result === undefined && timeAt(session.eventLog, events.length) <= timeUs) {
    if (!(await session.reach(events.length + PIECE))) break;
  }
  return eventsUntil(session.eventLog, timeUs);
}

/** To the next event whose words contain `text`, or to the last one before. */
export async function seek(session: Session, text: string, by: 1 | -1): Promise<string> {
  const { events } = session.eventLog;
  for (let at = session.at + by; at > 0; at += by) {
    if (at > events.length && !(await session.reach(events.length + PIECE))) {
      return `interrupted: no event with "${text}" up to #${events.length}\n`;
    }
    if (at > events.length) break;
    if (describe(session, at).includes(text)) return go(session, at);
  }
  return `no ${by === 1 ? "further" : "earlier"} event with "${text}"\n`;
}

/** To where the violation happened, maybe long before a check has found it; or to the end. */
export async function toViolation(session: Session): Promise<string> {
  await session.reach(Infinity);
  return go(session, violatedAfter(session));
}

/** The event that led to the violation; the last one where there is none. */
function violatedAfter({ eventLog, result }: Session): number {
  const { timeUs = Infinity, happenedUs = Infinity } = result?.violation ?? {};
  const last = eventsUntil(eventLog, happenedUs);
  if (timeUs === happenedUs) return last;
  // What was judged later is a wrong answer: one of the events of that instant.
  const answer = eventLog.events.findLastIndex((one, i) => i < last && one.type === "answer") + 1;
  return timeAt(eventLog, answer) === happenedUs ? answer : last;
}

/** The moment and its event, and what ends there. */
export function where(session: Session): string {
  const { at, eventLog } = session;
  return `${seconds(timeAt(eventLog, at))} #${at} ${describe(session, at)}\n${verdict(session)}`;
}

function verdict(session: Session): string {
  const violation = session.result?.violation;
  if (violation !== undefined && session.at === violatedAfter(session)) {
    const { check, text, timeUs, happenedUs } = violation;
    const found = timeUs > happenedUs ? `found by a check at ${seconds(timeUs)}\n` : "";
    return `violated: ${displayName(check)}: ${text}${kindNote(check)}\n${found}`;
  }
  return isAtEnd(session) ? "the run ends here\n" : "";
}

function describe(session: Session, at: number): string {
  const event = session.eventLog.events[at - 1];
  if (event === undefined) return "the beginning";
  const logged = clientLinesAt(session, at).map(({ text }) => text);
  return [eventText(session.world, event), ...logged].join("\n");
}
