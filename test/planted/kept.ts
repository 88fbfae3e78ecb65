/** The schedule that is kept of each planted bug, in `scenarios/regressions`. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { wholeRun } from "../../sim/base/decisions/schedule.ts";
import { scheduleText } from "../../sim/runs/schedule-text/write.ts";
import type { ScheduleFile } from "../../sim/runs/schedule-file.ts";
import { play, scheduleIn } from "../sim/playing.ts";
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

/** Keeps a schedule that has failed with the bug, unless it also fails without. */
export async function keep(root: string, bug: PlantedBug, file: ScheduleFile): Promise<boolean> {
  if (file.check === "") return false;
  const falseAlarm = await play(file);
  if (falseAlarm === undefined)
    writeFileSync(fileOf(root, bug), scheduleText(file, `Bug ${bug.id}: ${bug.name}`));
  else
    console.error(
      `${bug.id}: ${file.scenario} ${file.seed} fails without the bug: ${falseAlarm.text}`,
    );
  return falseAlarm === undefined;
}
