/**
 * The debugger's record of a run: every event and every changed server state. Engine states are
 * immutable and kept by reference; other data is copied. The log can also suspend the run at an
 * event. It never affects the simulation.
 */
import { firstOf } from "../base/collections.ts";
import type { Clock } from "../clock/clock.ts";
import type { DiskModel } from "../disk/model.ts";
import type { Machine, World, WorldEvent, Breakpoint } from "../kernel/world.ts";
import { on } from "../kernel/run-state.ts";
import { EVENT_HANDLED } from "../kernel/events.ts";

/** A server from one event on. */
export interface Moment {
  /** The number of the event that led to it; 0 is the beginning. */
  readonly event: number;
  readonly status: Machine["status"];
  readonly state: Machine["state"];
  /** A copy. */
  readonly clock: Readonly<Clock>;
  readonly disk: DiskModel;
}

/** Mutable: one for each run. The event with number n is at n - 1. */
export interface EventLog extends Breakpoint {
  readonly events: WorldEvent[];
  readonly timesUs: number[];
  /** The sequence number by which the queue knew the event. */
  readonly sequences: number[];
  /** The queue's next sequence number after each event. */
  readonly scheduled: number[];
  /** Both lanes of the trace's hash after the event. */
  readonly lows: number[];
  readonly highs: number[];
  /** By server: its moments, in order of events. */
  readonly moments: Moment[][];
}

export const eventLogOf = (hold: EventLog["hold"]): EventLog => ({
  holdAt: 0,
  hold,
  dropped: [],
  events: [],
  timesUs: [],
  sequences: [],
  scheduled: [],
  lows: [],
  highs: [],
  moments: [],
});

export function recordEvents(world: World, eventLog: EventLog): void {
  on(world, EVENT_HANDLED, (_, event) => recordEvent(eventLog, world, event));
}

function recordEvent(eventLog: EventLog, world: World, event: WorldEvent): void {
  const { hash } = world.trace;
  eventLog.events.push(event);
  eventLog.timesUs.push(world.timeUs);
  eventLog.sequences.push(world.due.sequence);
  eventLog.lows.push(hash.low);
  eventLog.highs.push(hash.high);
  takeStock(eventLog, world);
}

/** Records the current state. Call it again after any change that is not an event. */
export function takeStock(eventLog: EventLog, world: World): void {
  const event = eventLog.events.length;
  eventLog.scheduled[event] = world.queue.nextSequence;
  for (const { node, status, state, clock: running, disk } of world.servers) {
    const moments = (eventLog.moments[node] ??= []);
    const last = moments.at(-1);
    const isUntouched = last !== undefined && isSameClock(last.clock, running);
    const clock = isUntouched ? last.clock : { ...running };
    const isSame =
      last?.clock === clock &&
      last.state === state &&
      last.status === status &&
      last.disk === disk.model;
    if (!isSame) moments.push({ event, status, state, clock, disk: disk.model });
  }
}

const isSameClock = (a: Readonly<Clock>, b: Readonly<Clock>): boolean =>
  a.sinceUs === b.sinceUs &&
  a.shownUs === b.shownUs &&
  a.driftMillionths === b.driftMillionths &&
  a.wallOffsetUs === b.wallOffsetUs &&
  a.frozenWallUs === b.frozenWallUs;

/** The virtual time after so many events. */
export const timeAt = ({ timesUs }: EventLog, event: number): number => timesUs[event - 1] ?? 0;

/** The server as it was after so many events; undefined before it was first looked at. */
export function momentAt(eventLog: EventLog, node: number, event: number): Moment | undefined {
  const moments = eventLog.moments[node] ?? [];
  return moments[firstOf(moments.length, (at) => moments[at]!.event > event) - 1];
}

/** How many events were over at a virtual time, those of that instant included. */
export const eventsUntil = ({ timesUs }: EventLog, timeUs: number): number =>
  firstOf(timesUs.length, (at) => timesUs[at]! > timeUs);
