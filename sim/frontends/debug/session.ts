/** A run in the debugger. It advances only as far as the user has asked to see. */
import { DEFAULT_OPTIONS } from "../../build.ts";
import { type Schedule, WHOLE } from "../../base/decisions/schedule.ts";
import type { Drain, World } from "../../kernel/world.ts";
import { type RunResult, runSeed } from "../../run.ts";
import type { Scenario } from "../../runs/scenario.ts";
import type { Line } from "../../base/trace/trace.ts";
import { type EventLog, eventLogOf, takeStock } from "../../runs/event-log.ts";

/** Mutable. */
export interface Session {
  readonly eventLog: EventLog;
  /** The state after the last event that has run, which may be later than `at`. */
  readonly world: World;
  /** The debugger's position, as a number of events. */
  at: number;
  /** Set once the run has ended. */
  result: RunResult | undefined;
  /** Runs up to this event, or to the end. False if the user has interrupted it. */
  readonly reach: (event: number) => Promise<boolean>;
}

/** Whether the debugger's position is the end of the run. */
export const isAtEnd = ({ at, eventLog, result }: Session): boolean =>
  result !== undefined && at === eventLog.events.length;

export interface SessionOptions {
  readonly schedule?: Schedule;
  /** Receives each line of the run's log. */
  readonly onLine?: ((line: Line) => void) | undefined;
  /** Whether the user has asked to stop the run. */
  readonly isInterrupted?: () => boolean;
}

/** The run has ended without an event of the kernel's queue. */
export class NoEventsError extends Error {}

/** Events between two checks for an interrupt: about 40 ms. */
const PIECE = 1000;

/** Builds the world of a seed and holds it before its first event. */
export async function sessionOf(
  scenario: Scenario,
  seed: string,
  drain: Drain,
  { schedule = WHOLE, onLine, isInterrupted = () => false }: SessionOptions = {},
): Promise<Session> {
  let arrive: () => void = () => undefined;
  let release: () => void = () => undefined;
  let world: World | undefined;
  const eventLog = eventLogOf(
    (held) =>
      new Promise((resolve) => {
        world = held;
        release = resolve;
        arrive();
      }),
  );
  const arrived = new Promise<void>((resolve) => (arrive = resolve));
  const options = { ...DEFAULT_OPTIONS, eventLog, schedule, onLine };
  const run = runSeed(scenario, seed, drain, options);
  await Promise.race([arrived, run]);
  if (world === undefined) throw new NoEventsError();
  takeStock(eventLog, world);
  const session: Session = { eventLog, world, at: 0, result: undefined, reach };
  const over = run.then((result) => void (session.result = result));
  return session;

  async function reach(event: number): Promise<boolean> {
    const { events } = eventLog;
    while (session.result === undefined && events.length < event && !isInterrupted()) {
      eventLog.holdAt = Math.min(event, events.length + PIECE);
      const held = new Promise<void>((resolve) => (arrive = resolve));
      release();
      await Promise.race([held, over]);
      await drain();
    }
    return !isInterrupted();
  }
}
