/**
 * Turns the decision log of a run into a schedule that lists those decisions explicitly. They can
 * then be saved, edited or removed one by one, which shrinking needs.
 */
import { type Schedule, WHOLE } from "./schedule.ts";
import type { DecisionLog } from "./decision-log.ts";

/**
 * The kinds of decisions that an explicit schedule still draws from the seed, each with its
 * description for users.
 */
const DESCRIPTIONS: ReadonlyMap<string, string> = new Map([
  ["net", "delay, loss and duplication of all messages"],
  ["disk", "latency and errors of all disks"],
  ["clock", "offset and drift of all clocks"],
  ["crash", "what is left of unsynced data in all crashes"],
  ["start", "start times of all servers"],
  ["operator", "restart times of stopped servers"],
  ["liveness", "which servers recover at the end, and when"],
]);

export const SEEDED_KINDS: readonly string[] = [...DESCRIPTIONS.keys()];

/** The description of one of `SEEDED_KINDS`, or undefined for any other name. */
export const describeKind = (name: string): string | undefined => DESCRIPTIONS.get(name);

/**
 * A schedule that repeats the logged run. It lists the settings, and the fault events and
 * operations up to `untilUs`, so these no longer depend on the seed.
 */
export const explicitSchedule = (
  { settings, strikes: faultEvents, operations }: DecisionLog,
  untilUs: number = Infinity,
  { byReference }: Pick<Schedule, "byReference"> = WHOLE,
): Schedule => ({
  drawn: SEEDED_KINDS,
  settings,
  strikes: faultEvents.filter(({ atUs }) => atUs <= untilUs),
  operations: operations.filter(({ atUs }) => atUs <= untilUs),
  fates: [],
  ...(byReference === undefined ? {} : { byReference }),
});

/**
 * Completes `schedule` from the log of a run of it: adds the settings that were drawn, and the
 * choices and outcomes of each operation. A step that did not wait for its time gets the earlier
 * one.
 */
export function withLoggedChoices(
  schedule: Schedule,
  { settings, operations }: DecisionLog,
): Schedule {
  const logged = new Map(
    operations.map((operation) => [`${operation.client}/${operation.number}`, operation]),
  );
  return {
    ...schedule,
    drawn: schedule.drawn.filter((name) => !/^knob(\/|$)/.test(name)),
    settings,
    operations: schedule.operations.map((operation) => {
      const { atUs, choices, outcomes } =
        logged.get(`${operation.client}/${operation.number}`) ?? operation;
      return {
        ...operation,
        atUs: Math.min(atUs, operation.atUs),
        ...(choices && { choices }),
        ...(outcomes && { outcomes }),
      };
    }),
  };
}
