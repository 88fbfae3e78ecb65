/** Plays schedules that were kept in files. */
import { setImmediate as drain } from "node:timers/promises";
import { NAMED_SCENARIOS } from "../../../scenarios/index.ts";
import type { Schedule } from "../../../sim/base/decisions/schedule.ts";
import { DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { decodeSchedule, type ScheduleFile } from "../../../sim/runs/schedule-file.ts";
import { runSeed } from "../../../sim/run.ts";
import { byName } from "../../../sim/runs/scenario.ts";
import type { Violation } from "../../../sim/kernel/violation.ts";

/** Decodes a schedule file. Throws if it is invalid. */
export function scheduleIn(bytes: Uint8Array, path: string = "schedule"): ScheduleFile {
  const decoded = decodeSchedule(bytes);
  if (!decoded.ok) throw new Error(`${path}:${decoded.line ?? 1}: ${decoded.reason}`);
  return decoded.file;
}

/** Removes the differences that no run can see: empty fields, and the order among clients. */
export const normalized = (schedule: Schedule): Schedule => ({
  ...schedule,
  settings: schedule.settings ?? {},
  operations: schedule.operations
    .map((one) => ({ choices: {}, outcomes: [], ...one }))
    .sort((a, b) => Number(a.client > b.client) - Number(a.client < b.client)),
});

/** How much later than recorded a schedule may fail. */
export const PATIENCE_US = 3_000_000;

/** A schedule must fail with its bug by this time, and is played no further without it. */
export const untilUsOf = ({ failedUs = Infinity }: ScheduleFile): number => failedUs + PATIENCE_US;

/** What goes wrong when a schedule is played, if anything does. */
export async function play(
  { scenario, seed, schedule }: ScheduleFile,
  untilUs: number = Infinity,
): Promise<Violation | undefined> {
  const options = { ...DEFAULT_OPTIONS, schedule, untilUs };
  const { violation } = await runSeed(byName(NAMED_SCENARIOS, scenario), seed, drain, options);
  return violation;
}
