/** The schedule that is kept of each planted bug, in `scenarios/regressions`. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { wholeRun } from "../../../sim/base/decisions/schedule.ts";
import { scheduleText } from "../../../sim/runs/schedule-text/write.ts";
import type { ScheduleFile } from "../../../sim/runs/schedule-file.ts";
import { play, scheduleIn } from "../../rig/sim/playing.ts";
import type { PlantedBug } from "./bug.ts";
import type { Player } from "./engines.ts";
import type { Failure } from "./hunt.ts";

/**
 * Should a check ever look at nothing, runs without violations prove nothing. One bug for each way
 * in which a cluster is judged from outside, by what it does and not by how.
 */
export const CANARIES: readonly (readonly [check: string, id: string])[] = [
  ["linearizability", "S16"],
  ["durability", "S01"],
  ["whole transfers", "T21"],
  ["specification", "T01"],
  ["convergence", "R07"],
];

/** Nobody reads a longer schedule. */
export const MOST_LINES = 500;

export const linesIn = (text: Uint8Array): number => text.filter((byte) => byte === 0x0a).length;

export const fileOf = (root: string, { id }: PlantedBug): string =>
  join(root, "scenarios/regressions", `${id}.schedule`);

export function keptOf(root: string, bug: PlantedBug): ScheduleFile | undefined {
  const file = fileOf(root, bug);
  return existsSync(file) ? scheduleIn(readFileSync(file), file) : undefined;
}

/** Why the kept schedule no longer shows the bug; undefined if it does. */
export async function replayKept(
  root: string,
  bug: PlantedBug,
  withBug: Player,
): Promise<string | undefined> {
  const kept = keptOf(root, bug);
  if (kept === undefined) return "no schedule is kept";
  const { check, text } = (await withBug(kept)).file;
  if (check === kept.check) return undefined;
  return check === ""
    ? text || `${kept.check} is not violated`
    : `${check} is violated, not ${kept.check}`;
}

/** The whole run of a seed. With a check, the other internal checks are off. */
export const wholeRunOf = ({ scenario, seed, check }: Failure): ScheduleFile => ({
  scenario,
  seed,
  check,
  text: "",
  schedule: wholeRun(true),
});

/**
 * Keeps a schedule that has failed with the bug, unless it is too long or also fails without the
 * bug.
 */
export async function keep(root: string, bug: PlantedBug, file: ScheduleFile): Promise<boolean> {
  if (file.check === "") return false;
  const text = scheduleText(file, `Bug ${bug.id}: ${bug.name}`);
  const problem = await problemOf(file, linesIn(text));
  if (problem === undefined) writeFileSync(fileOf(root, bug), text);
  else console.error(`${bug.id}: ${file.scenario} ${file.seed} ${problem}`);
  return problem === undefined;
}

async function problemOf(file: ScheduleFile, lines: number): Promise<string | undefined> {
  if (lines > MOST_LINES) return `has ${lines} lines, more than ${MOST_LINES}; raise --runs`;
  const falseAlarm = await play(file);
  return falseAlarm && `fails without the bug: ${falseAlarm.text}`;
}

/** Shrinks a failing whole run and keeps the result. If that is refused, keeps the whole run. */
export async function keepShrunk(
  root: string,
  bug: PlantedBug,
  withBug: Player,
  whole: ScheduleFile,
  shrinkRuns: number,
): Promise<boolean> {
  if (await keep(root, bug, (await withBug(whole, shrinkRuns)).file)) return true;
  const isKept = await keep(root, bug, (await withBug(whole)).file);
  if (isKept) console.error(`${bug.id}: kept the whole run of ${whole.scenario} ${whole.seed}`);
  return isKept;
}
