/** What is on its way at a moment: scheduled by then, and not taken yet. */
import type { Call, World, WorldEvent } from "../../kernel/world.ts";
import { type EventLog, timeAt } from "../../runs/event-log.ts";

export interface Pending {
  readonly timeUs: number;
  readonly sequence: number;
  readonly event: WorldEvent;
}

/** In the order in which it comes, after so many events. */
export function pendingAt(eventLog: EventLog, world: World, at: number): readonly Pending[] {
  const below = eventLog.scheduled[at] as number;
  const pending: Pending[] = [];
  const add = (timeUs: number, sequence: number, event: WorldEvent): void => {
    // A cancelled timer stays in the queue, but never fires.
    if (event.type === "wake" && event.isCancelled === true) return;
    if (sequence < below) pending.push({ timeUs, sequence, event });
  };
  // What has been taken since, and what the run as far as it has gone still waits for.
  for (let i = at; i < eventLog.events.length; i++)
    add(eventLog.timesUs[i]!, eventLog.sequences[i]!, eventLog.events[i]!);
  for (const { time, sequence, event } of eventLog.dropped)
    if (time > timeAt(eventLog, at)) add(time, sequence, event);
  const { times, sequences, events } = world.queue;
  events.forEach((event, i) => add(times[i] as number, sequences[i] as number, event));
  return pending.sort((a, b) => a.timeUs - b.timeUs || a.sequence - b.sequence);
}

/** A call that its caller waits for, and until when. */
export interface OpenCall {
  readonly untilUs: number;
  readonly call: Call;
}

/** What `node` waited for after so many events. */
export function openCallsOf(
  eventLog: EventLog,
  world: World,
  at: number,
  node: number,
): readonly OpenCall[] {
  const pending = pendingAt(eventLog, world, at);
  const answered = new Set<Call>();
  for (let i = 0; i < at; i++) {
    const event = eventLog.events[i] as WorldEvent;
    if (event.type === "answer" && event.call.from === node) answered.add(event.call);
  }
  // An answer for who stands still comes again.
  for (const { event } of pending) if (event.type === "answer") answered.delete(event.call);
  return pending.flatMap(({ timeUs: untilUs, event }) =>
    event.type === "deadline" && event.call.from === node && !answered.has(event.call)
      ? { untilUs, call: event.call }
      : [],
  );
}
