/** A run in the terms of the application: its processes, the keys of their calls, their commits. */
import { firstOf } from "../../base/collections.ts";
import { type Line, seconds } from "../../base/trace/trace.ts";
import { wordsOfEvent } from "../../kernel/event-label.ts";
import type { Client, World, WorldEvent } from "../../kernel/world.ts";
import { eventsUntil, timeAt } from "../../runs/event-log.ts";
import { keysText } from "../proptest/story.ts";
import { openCallsOf } from "./pending.ts";
import type { Session } from "./session.ts";

export const processesOf = ({ clients }: World): readonly Client[] =>
  clients.filter(({ guest }) => guest !== undefined);

/** An event, with the keys if it belongs to a call of a process. */
export function eventText(world: World, event: WorldEvent): string {
  const words = wordsOfEvent(world, event);
  if (!("call" in event) || !processesOf(world).some(({ node }) => node === event.call.from))
    return words;
  const keys = keysText(event.call.request);
  return keys === "" ? words : `${words}: ${keys}`;
}

/** What clients logged at an event. A line has only a time, so it counts for its last event. */
export function clientLinesAt({ eventLog, world }: Session, at: number): readonly Line[] {
  const nowUs = timeAt(eventLog, at);
  if (eventsUntil(eventLog, nowUs) !== at) return [];
  const { lines } = world.trace;
  const after = (us: number): number => firstOf(lines.length, (i) => lines[i]!.timeUs > us);
  return lines.slice(after(nowUs - 1), after(nowUs)).filter(({ topic }) => topic === "client");
}

/** What a process waits for, and its latest commit. */
export function processText(session: Session, { name, node }: Client): string {
  const { eventLog, world, at } = session;
  const calls = openCallsOf(eventLog, world, at, node).map(({ call: { request } }) =>
    [request.method, keysText(request)].filter(Boolean).join(" of "),
  );
  const waits = calls.length === 0 ? "has no open call" : `waits for ${calls.join(", ")}`;
  const commit = world.trace.lines.findLast(
    ({ timeUs, text }) => text.startsWith(`${name}: commit`) && eventsUntil(eventLog, timeUs) <= at,
  );
  if (commit === undefined) return waits;
  return `${waits}; at ${seconds(commit.timeUs)}, ${commit.text.slice(name.length + 2)}`;
}
