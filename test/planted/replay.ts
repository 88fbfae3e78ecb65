/** Runs in the copy that has the bug: plays a schedule, and gives the check that it violates. */
import type { ScheduleFile } from "../../sim/schedule-file.ts";
import { play } from "../sim/playing.ts";
import { answer } from "./child.ts";
import { INTERNAL_CHECKS } from "../../sim/checkers/internal-checks.ts";

export interface Replayed {
  readonly check: string | undefined;
  readonly text?: string | undefined;
}

answer(async (file: ScheduleFile): Promise<Replayed> => {
  // An internal check often fails earlier, and would hide whether the recorded one still works.
  const violation = await play(
    file,
    INTERNAL_CHECKS.filter((check) => check !== file.check),
  );
  // A replay is not type-checked: an edit that uses a renamed identifier must not count as caught.
  const outdated = /\S+ is not (defined|a function)/.exec(violation?.text ?? "");
  if (outdated !== null) return { check: `the edit's validity (${outdated[0]})` };
  return { check: violation?.check, text: violation?.text };
});
