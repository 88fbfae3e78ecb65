/** A run that somebody goes through: it runs only as far as somebody wanted to look. */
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
  /** As far as it has run; what it holds is of that moment, not of `at`. */
  readonly world: World;
  /** After how many events one looks at it. */
  at: number;
  /** Set where the run is over. */
  result: RunResult | undefined;
  /** Runs until so many events are over, or the run is. False where somebody has interrupted it. */
  readonly reach: (event: number) => Promise<boolean>;
}

/** Whether one looks at the end of the run, from where nothing goes on. */
export const isAtEnd = ({ at, eventLog, result }: Session): boolean =>
  result !== undefined && at === eventLog.events.length;

export interface SessionOptions {
  readonly schedule?: Schedule;
  /** Hears the story as it goes on. */
  readonly onLine?: ((line: Line) => void) | undefined;
  /** Whether somebody wants the run to stop wherever it is. */
  readonly isInterrupted?: () => boolean;
}

/** Events between two turns of the host's loop, in which it hears of interrupts: some 40 ms. */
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
  if (world === undefined) throw new Error("a run has events");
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
