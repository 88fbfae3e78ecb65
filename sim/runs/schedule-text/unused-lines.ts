/**
 * Finds the lines of a schedule that a replay could not follow. Only a run shows which nodes,
 * settings and choices exist. These are warnings, because a schedule must outlive a removed
 * setting.
 */
import { nearestName } from "../../../engine/base/spelling.ts";
import type { DecisionLog } from "../../base/decisions/decision-log.ts";
import { SEEDED_KINDS } from "../../base/decisions/explicit-schedule.ts";
import { drawnNames, type Schedule } from "../../base/decisions/schedule.ts";
import type { LineNumbers } from "./read.ts";
import { formatTime, formatValue } from "./syntax.ts";

export type UnusedLine = readonly [line: number, problem: string];
type Problems = Iterable<readonly [decision: object | string, problem: string]>;

/**
 * `log` and `result` are those of a run of `schedule`. Decisions after a failure are not judged.
 */
export function unusedLines(
  schedule: Schedule,
  lines: LineNumbers,
  log: DecisionLog,
  result: { readonly virtualUs: number; readonly violation: unknown },
): readonly UnusedLine[] {
  const endUs = Math.min(Math.ceil(result.virtualUs), schedule.safetyUs ?? Infinity);
  const hasPassed = result.violation === undefined;
  const late = schedule.strikes
    .filter(({ atUs }) => hasPassed && atUs > endUs)
    .map((one) => [one, tooLate(endUs)] as const);
  return [
    ...late,
    ...unusedSettings(schedule, log),
    ...unusedNames(schedule, log),
    ...unusedFaults(schedule, log, endUs),
    ...unusedOperations(schedule, log, endUs, hasPassed),
  ]
    .map(([decision, problem]) => [lines.get(decision)!, problem] as const)
    .sort(([a], [b]) => a - b);
}

const tooLate = (endUs: number): string =>
  `faults and operations had ended by ${formatTime(endUs)}; move this one earlier`;

function remedy(name: string, known: Iterable<string>): string {
  const nearest = nearestName(name, known);
  return nearest === undefined ? "correct or remove it" : `did you mean ${formatValue(nearest)}?`;
}

function* unusedSettings({ settings = {} }: Schedule, { settingsRead }: DecisionLog): Problems {
  for (const [name, value] of Object.entries(settings)) {
    const used = settingsRead.get(name);
    if (used === undefined)
      yield [
        `set ${name}`,
        `the run read no setting ${formatValue(name)}; ${remedy(name, settingsRead.keys())}`,
      ];
    else if (used !== value)
      yield [`set ${name}`, `the run used ${formatValue(used)}; give a ${typeof used}`];
  }
}

function* unusedNames({ drawn, fates }: Schedule, { series }: DecisionLog): Problems {
  const kindOf = (name: string): string => name.split("/")[0]!;
  const kinds = new Set(
    ["*", "knob", "fault", "operation", ...SEEDED_KINDS, ...series].map(kindOf),
  );
  for (const name of drawn.filter((one) => !kinds.has(kindOf(one))))
    yield [`draw ${name}`, `the run had no such decision; ${remedy(kindOf(name), kinds)}`];
  for (const delivery of fates.filter(({ lane }) => !series.has(lane)))
    yield [delivery, `the run sent no such message; ${remedy(delivery.lane, series)}`];
}

function* unusedFaults({ strikes }: Schedule, log: DecisionLog, endUs: number): Problems {
  const injected = new Set(log.strikes.map(({ strike }) => strike));
  for (const fault of strikes) {
    if (injected.has(fault.strike) || fault.atUs >= endUs) continue;
    yield [fault, "this fault did not happen; check its time, and that its target exists and runs"];
  }
}

function* unusedOperations(
  { operations, drawn }: Schedule,
  log: DecisionLog,
  endUs: number,
  hasPassed: boolean,
): Problems {
  const logged = new Map(
    log.operations.toReversed().map((one) => [`${one.client}/${one.number}`, one]),
  );
  const clients = new Set(log.operations.map(({ client }) => client));
  const names = drawnNames(drawn);
  for (const operation of operations) {
    const { client, number, atUs, choices = {} } = operation;
    const made = logged.get(`${client}/${number}`);
    // The step of a part may have run although its line has a later time.
    if (atUs >= endUs && (made?.outcomes.length ?? 0) === 0) {
      if (hasPassed && atUs > endUs) yield [operation, tooLate(endUs)];
      continue;
    }
    if (names.has(`operation/${client}`))
      yield [
        operation,
        "the seed decides this client's operations; remove the draw line that covers them",
      ];
    else if (!clients.has(client))
      yield [operation, `the run started no client ${formatValue(client)}; correct the name`];
    else if (made === undefined && hasPassed)
      yield [
        operation,
        "its client had stopped or was still busy; put it before another operation",
      ];
    if (made === undefined) continue;
    for (const [name, value] of Object.entries(choices)) {
      const [used, label] = [made.choices[name], formatValue(name)];
      if (used !== undefined && used !== value)
        yield [
          operation,
          `the operation ran with ${label}=${formatValue(used)}; give a value that its workload can choose, or another operation number`,
        ];
      else if (used === undefined && made.outcomes.length > 0)
        yield [
          operation,
          `the operation made no choice ${label}; ${remedy(name, Object.keys(made.choices))}`,
        ];
    }
  }
}
