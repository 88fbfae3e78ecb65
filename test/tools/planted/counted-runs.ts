/** Limits a hunt by its number of runs, so that every machine makes the same runs. */
import { type Budget, type Hunter, runCommand } from "../mutation/command.ts";

/** A campaign chooses its next run by the time of the earlier ones, so all are charged alike. */
const CHARGED_SECONDS = 2;

export function runCounted(
  runs: number,
  budget: Omit<Budget, "seconds">,
  hunter: Hunter,
): Promise<void> {
  let started = 0;
  const counted: Hunter = {
    get spentSeconds() {
      return started * CHARGED_SECONDS;
    },
    get isOver() {
      return hunter.isOver;
    },
    async visit(run) {
      started += 1;
      await hunter.visit(run);
      return CHARGED_SECONDS;
    },
  };
  return runCommand({ ...budget, seconds: runs * CHARGED_SECONDS }, counted);
}
