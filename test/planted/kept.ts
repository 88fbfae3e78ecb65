/** The smallest schedule that was found of each planted bug, in `scenarios/regressions`. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ScheduleFile } from "../../sim/decisions/file.ts";
import { sizeOf } from "../../sim/shrink/shrink.ts";
import { testFlags } from "../flags.ts";
import { play, scheduleIn } from "../sim/playing.ts";
import type { PlantedBug } from "./bug.ts";
import { ask, run } from "./child.ts";
import type { Failure } from "./hunt.ts";
import { editedCode } from "./plant.ts";
import type { Replayed } from "./replay.ts";

export const fileOf = (root: string, { id }: PlantedBug): string =>
  join(root, "scenarios/regressions", `${id}.schedule`);

/** What is kept of a bug; undefined where that is nothing. */
export function keptOf(root: string, bug: PlantedBug): ScheduleFile | undefined {
  const file = fileOf(root, bug);
  return existsSync(file) ? scheduleIn(readFileSync(file)) : undefined;
}

/** Why the kept schedule no longer shows the bug; undefined where it does. */
export async function replayKept(root: string, bug: PlantedBug): Promise<string | undefined> {
  const kept = keptOf(root, bug);
  if (kept === undefined) return "no schedule is kept";
  const folder = join(root, "dist/test/planted");
  const edited = (await editedCode(root, bug)).map(([file, code]) => [join(root, file), code]);
  const { check } = await ask<Replayed>(join(folder, "with-edits.js"), kept, {
    args: [join(folder, "replay.js"), JSON.stringify(Object.fromEntries(edited))],
    flags: [...testFlags(), "--experimental-vm-modules", "--no-warnings"],
  });
  if (check === kept.check) return undefined;
  return check === undefined
    ? `${kept.check} is not violated`
    : `${check} is violated, not ${kept.check}`;
}

/** Enough for most: a run that fails only at its end takes seconds. */
const SHRINK_RUNS = 600;

/**
 * Cuts a failure down in the copy that has the bug, and keeps what is left, unless a schedule that
 * is as small still fails. Says which.
 */
export async function keep(
  copy: string,
  root: string,
  bug: PlantedBug,
  { scenario, seed }: Failure,
  runs: number = SHRINK_RUNS,
  replaces = false,
): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), "rutile-shrink-"));
  const path = join(folder, "schedule");
  try {
    const subject = [scenario, "--seed", seed, "--by-reference"];
    const limits = ["--runs", String(runs), "--out", path];
    await run(join(copy, "dist/runtime/cli.js"), ["sim", "shrink", ...subject, ...limits]);
    const bytes = readFileSync(path);
    const found = sizeOf(scheduleIn(bytes).schedule);
    const kept = keptOf(root, bug);
    const known = kept === undefined ? Infinity : sizeOf(kept.schedule);
    if (!replaces && known <= found && (await replayKept(root, bug)) === undefined) {
      return `${bug.id}: decisions left: ${found}; the schedule that is kept has ${known}`;
    }
    const falseAlarm = await play(scheduleIn(bytes));
    if (falseAlarm !== undefined)
      return `${bug.id}: not kept; the shrunk schedule violates ${falseAlarm.check} without the bug`;
    writeFileSync(fileOf(root, bug), bytes);
    return `${bug.id}: kept; decisions left: ${found}`;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
