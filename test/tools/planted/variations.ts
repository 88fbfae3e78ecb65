/** Variations of a kept schedule, among which one may show its bug on a changed engine. */
import type { ScheduleFile } from "../../../sim/runs/schedule-file.ts";

/**
 * The schedule itself, then without end: all its times moved by 1 ms or more, another seed, and
 * another seed that also draws the delays of messages and disks.
 */
export function* variationsOf(file: ScheduleFile): Iterable<ScheduleFile> {
  yield file;
  const drawn = [...new Set([...file.schedule.drawn, "net", "disk"])];
  for (let nth = 1; ; nth++) {
    yield movedBy(file, Math.ceil(nth / 2) ** 2 * (nth % 2 === 1 ? 1000 : -1000));
    yield { ...file, seed: String(nth) };
    yield { ...file, seed: String(nth), schedule: { ...file.schedule, drawn } };
  }
}

function movedBy(file: ScheduleFile, byUs: number): ScheduleFile {
  const move = <T extends { readonly atUs: number }>(one: T): T => ({
    ...one,
    atUs: Math.max(0, one.atUs + byUs),
  });
  const { strikes, operations, safetyUs } = file.schedule;
  const moved = {
    strikes: strikes.map(move),
    operations: operations.map(move),
    safetyUs: safetyUs === undefined ? undefined : Math.max(0, safetyUs + byUs),
  };
  return { ...file, schedule: { ...file.schedule, ...moved } };
}
