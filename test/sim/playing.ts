/** Plays schedules that were kept in files. */
import { setImmediate as drain } from "node:timers/promises";
import { SCENARIOS } from "../../scenarios/index.ts";
import { DEFAULT_OPTIONS } from "../../sim/build.ts";
import type { CheckName } from "../../sim/checkers/verdict.ts";
import { decodeSchedule, type ScheduleFile } from "../../sim/runs/schedule-file.ts";
import { runSeed } from "../../sim/run.ts";
import { byName } from "../../sim/runs/scenario.ts";
import type { Violation } from "../../sim/kernel/violation.ts";

/** Decodes a schedule file. Throws if it is invalid or if loading would drop a fault. */
export function scheduleIn(bytes: Uint8Array): ScheduleFile {
  const decoded = decodeSchedule(bytes);
  if (!decoded.ok) throw new Error(decoded.reason);
  if (decoded.leftOut > 0) throw new Error(`loading drops ${decoded.leftOut} unknown fault(s)`);
  return decoded.file;
}

/** What goes wrong when a schedule is played, if anything does. */
export async function play(
  file: ScheduleFile,
  ignoredChecks: readonly CheckName[] = [],
): Promise<Violation | undefined> {
  const { scenario, seed, schedule } = file;
  const options = { ...DEFAULT_OPTIONS, schedule, ignoredChecks };
  const { violation } = await runSeed(byName(SCENARIOS, scenario), seed, drain, options);
  return violation;
}
