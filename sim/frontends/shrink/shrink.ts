/**
 * Reduces a failing schedule to the decisions that make it fail. It first removes whole kinds of
 * decisions (all clocks, all delays, all settings), then fault events, clients, operations,
 * settings, keys, single series and single messages. Last, it rounds the remaining numbers. Every
 * candidate must fail in the same way.
 */
import type { Schedule } from "../../base/decisions/schedule.ts";
import type { DecisionLog } from "../../base/decisions/decision-log.ts";
import { needed } from "./ddmin.ts";
import { familiesOf, moved } from "./keys.ts";
import { roundings } from "./rounding.ts";
import type { Trials } from "./trials.ts";

/** Runs a schedule in this process, and records its decisions. */
export type Take = (schedule: Schedule, wanted: (lane: string) => boolean) => Promise<DecisionLog>;

export interface Shrinker {
  readonly trials: Trials;
  readonly take: Take;
  /** Called with each step's name and the schedule so far. */
  readonly onStep: (step: string, schedule: Schedule) => void;
}

/** The number of decisions that a reader of the schedule has to consider. */
export const sizeOf = ({ drawn, settings = {}, strikes, operations, fates }: Schedule): number =>
  drawn.length + Object.keys(settings).length + strikes.length + operations.length + fates.length;

/** The smallest schedule found. `schedule` itself fails. */
export async function shrink(shrinker: Shrinker, schedule: Schedule): Promise<Schedule> {
  let best = schedule;
  let before = "";
  while (JSON.stringify(best) !== before && !shrinker.trials.isSpent) {
    before = JSON.stringify(best);
    for (const [name, step] of STEPS) {
      if (shrinker.trials.isSpent) break;
      shrinker.onStep(name, best);
      best = await step(shrinker, best);
    }
  }
  return best;
}

type Step = (shrinker: Shrinker, schedule: Schedule) => Promise<Schedule>;

const STEPS: readonly (readonly [name: string, step: Step])[] = [
  ["an earlier end", endEarly],
  ["fewer kinds of decisions", fewerKinds],
  ["fewer faults", fewerOf("strikes")],
  ["fewer clients", fewerClients],
  ["fewer operations", fewerOf("operations")],
  ["fewer settings", fewerSettings],
  ["fewer keys", fewerKeys],
  ["single links, disks and clocks", narrowerDrawn],
  ["single messages", singleMessages],
  ["round numbers", rounder],
];

/** Ends the faults as early as possible. */
async function endEarly({ trials }: Shrinker, schedule: Schedule): Promise<Schedule> {
  const last = Math.max(
    0,
    ...schedule.strikes.map(({ atUs }) => atUs),
    ...schedule.operations.map(({ atUs }) => atUs),
  );
  const candidates = [0, 500_000, 2_000_000, 5_000_000]
    .map((moreUs) => last + moreUs)
    .filter((safetyUs) => safetyUs < (schedule.safetyUs ?? Infinity))
    .map((safetyUs): Schedule => ({ ...schedule, safetyUs }));
  if (trials.untilUs !== undefined) return schedule;
  return candidates[await trials.firstFailing(candidates)] ?? schedule;
}

function fewerOf(list: "strikes" | "operations"): Step {
  return ({ trials }, schedule) =>
    fewer<object>(trials, schedule, schedule[list], (left) => ({ ...schedule, [list]: left }));
}

/** Removes whole kinds of decisions, including the settings if the failure needs none. */
async function fewerKinds({ trials }: Shrinker, schedule: Schedule): Promise<Schedule> {
  const usual = { ...schedule, settings: {} };
  const best = (await trials.firstFailing([usual])) === 0 ? usual : schedule;
  return fewer(trials, best, best.drawn, (left) => ({ ...best, drawn: left }));
}

function fewerSettings({ trials }: Shrinker, schedule: Schedule): Promise<Schedule> {
  const settings = Object.entries(schedule.settings ?? {});
  return fewer(trials, schedule, settings, (left) => ({
    ...schedule,
    settings: Object.fromEntries(left),
  }));
}

/** Replaces the keys that the failure does not need by the first key of their kind. */
async function fewerKeys({ trials }: Shrinker, schedule: Schedule): Promise<Schedule> {
  let best = schedule;
  for (const [first = "", ...others] of familiesOf(schedule)) {
    const from = best;
    best = await fewer(trials, from, others, (left) =>
      moved(from, new Set(others.filter((key) => !left.includes(key))), first),
    );
  }
  return best;
}

function fewerClients({ trials }: Shrinker, schedule: Schedule): Promise<Schedule> {
  const clients = [...new Set(schedule.operations.map(({ client }) => client))];
  return fewer(trials, schedule, clients, (left) => ({
    ...schedule,
    operations: schedule.operations.filter(({ client }) => left.includes(client)),
  }));
}

async function fewer<T>(
  trials: Trials,
  schedule: Schedule,
  items: readonly T[],
  rebuilt: (items: readonly T[]) => Schedule,
): Promise<Schedule> {
  const left = await needed(items, (candidates) => trials.firstFailing(candidates.map(rebuilt)));
  return left.length === items.length ? schedule : rebuilt(left);
}

/** Replaces a drawn kind of decisions by the fewest of its parts that still fail. */
async function narrowerDrawn(shrinker: Shrinker, schedule: Schedule): Promise<Schedule> {
  const { series } = await shrinker.take(schedule, () => false);
  let best = schedule;
  for (const kind of schedule.drawn) {
    const parts = [...series].filter((name) => name.startsWith(`${kind}/`)).sort();
    if (parts.length === 0) continue;
    const others = best.drawn.filter((name) => name !== kind);
    const rebuilt = (left: readonly string[]): Schedule => ({
      ...best,
      drawn: [...others, ...left],
    });
    if ((await shrinker.trials.firstFailing([rebuilt(parts)])) !== 0) continue;
    best = await fewer(shrinker.trials, rebuilt(parts), parts, rebuilt);
  }
  return best;
}

/**
 * The most messages of a lane that are listed explicitly, instead of drawing the lane from the
 * seed.
 */
const MOST_MESSAGES = 3;

/** If only a few messages of a lane matter, lists them explicitly. */
async function singleMessages(shrinker: Shrinker, schedule: Schedule): Promise<Schedule> {
  const lanes = schedule.drawn.filter((name) => name.startsWith("net/"));
  if (lanes.length === 0) return schedule;
  const { deliveries } = await shrinker.take(schedule, (lane) => lanes.includes(lane));
  let best = schedule;
  for (const lane of lanes) {
    const own = deliveries
      .filter((delivery) => delivery.lane === lane)
      .map(({ number, held, delays }) => ({ lane, number, held, delays }));
    const { fates: others } = best;
    const drawn = best.drawn.filter((name) => name !== lane);
    const from = best;
    const rebuilt = (left: readonly (typeof own)[number][]): Schedule => ({
      ...from,
      drawn,
      fates: [...others, ...left],
    });
    if ((await shrinker.trials.firstFailing([rebuilt(own)])) !== 0) continue;
    const left = await needed(own, (candidates) =>
      shrinker.trials.firstFailing(candidates.map(rebuilt)),
    );
    if (left.length <= MOST_MESSAGES) best = rebuilt(left);
  }
  return best;
}

/** Rounds times and durations, one at a time. */
async function rounder({ trials }: Shrinker, schedule: Schedule): Promise<Schedule> {
  let best = schedule;
  for (let at = 0; ; at++) {
    const candidates = roundings(best, at);
    if (candidates === undefined) return best;
    best = candidates[await trials.firstFailing(candidates)] ?? best;
  }
}
