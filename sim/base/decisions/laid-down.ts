/** Turns what was decided in a run into a schedule that says it outright. */
import { type Schedule, WHOLE } from "./schedule.ts";
import type { DecisionLog } from "./decision-log.ts";

/** What is left to the seed of a run that is laid down, and what it decides in words. */
const WORDS: ReadonlyMap<string, string> = new Map([
  ["net", "delay, loss and duplication of all messages"],
  ["disk", "latency and errors of all disks"],
  ["clock", "offset and drift of all clocks"],
  ["crash", "what is left of unsynced data in all crashes"],
  ["start", "start times of all servers"],
  ["operator", "restart times of stopped servers"],
  ["liveness", "which servers recover at the end, and when"],
]);

export const KINDS: readonly string[] = [...WORDS.keys()];

/** What a name stands for where it stands for a whole kind of decisions. */
export const wordsOfKind = (name: string): string | undefined => WORDS.get(name);

/** The same run, whose settings, fault events and operations no longer depend on the seed. */
export const laidDown = (
  { settings, strikes: faultEvents, operations }: DecisionLog,
  beforeUs: number = Infinity,
  { byReference }: Pick<Schedule, "byReference"> = WHOLE,
): Schedule => ({
  drawn: KINDS,
  settings,
  strikes: faultEvents.filter(({ atUs }) => atUs <= beforeUs),
  operations: operations.filter(({ atUs }) => atUs <= beforeUs),
  fates: [],
  ...(byReference === undefined ? {} : { byReference }),
});

/**
 * The same schedule, which says outright what its settings are and what its operations do, as they
 * did when it was run.
 */
export function spelledOut(schedule: Schedule, { settings, operations }: DecisionLog): Schedule {
  const done = new Map(operations.map((one) => [`${one.client}/${one.number}`, one]));
  return {
    ...schedule,
    drawn: schedule.drawn.filter((name) => !/^knob(\/|$)/.test(name)),
    settings,
    operations: schedule.operations.map((one) => {
      const { choices, outcomes } = done.get(`${one.client}/${one.number}`) ?? one;
      return { ...one, ...(choices && { choices }), ...(outcomes && { outcomes }) };
    }),
  };
}
