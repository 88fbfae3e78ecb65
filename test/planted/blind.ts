/**
 * `node dist/test/planted/blind.js FILE [CPU-SECONDS] [FIRST-SEED] [SCENARIO...]`: hunts the bugs
 * of a JSON file in the runs that `rutile sim --seconds` chooses. All bugs that are not yet caught
 * are on at once, so twelve cost little more than one. A bug counts only if a check fails with that
 * bug alone, and none without it. Of the runs of one seed, only the longest is charged.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { whole } from "../../runtime/cli/numbers.ts";
import { runCommand } from "../mutation/command.ts";
import { Runner } from "../mutation/runner.ts";
import { search } from "../mutation/search.ts";
import { RUN_SECONDS } from "../mutation/survey.ts";
import type { Failure, Measurement, Run } from "../mutation/worker.ts";
import type { PlantedBug } from "./bug.ts";
import { editedCode, originalCode, planting } from "./plant.ts";
import { type Files, withSwitches } from "./switches.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));

/** Each bug has the switch of its index. Throws if one cannot be planted, or does not compile. */
async function switched(bugs: readonly PlantedBug[]): Promise<Files> {
  const edited = new Map<string, Files>();
  for (const [i, bug] of bugs.entries())
    edited.set(String(i), await planting(root, bug, () => editedCode(root, bug)));
  const { files, ids } = withSwitches(await originalCode(root, bugs), edited);
  const outside = bugs.find((_, i) => !ids.has(String(i)));
  if (outside !== undefined) throw new Error(`${outside.id} edits code outside a function`);
  return files;
}

async function hunt([file, budget = "270", first = "1", ...scenarios]: string[]): Promise<void> {
  if (file === undefined) throw new Error("give FILE [CPU-SECONDS] [FIRST-SEED] [SCENARIO...]");
  const [seconds, firstSeed] = [whole(1)(budget), whole(0)(first)];
  const { bugs } = JSON.parse(readFileSync(file, "utf8")) as { bugs: readonly PlantedBug[] };
  const runner = new Runner(root, await switched(bugs), bugs.length);
  process.on("exit", () => runner.stop());
  const left = new Set(bugs.keys());
  const runs = new Map<string, number>();
  const hunter = { spentSeconds: 0, isOver: false, visit };

  async function visit(run: Run): Promise<number> {
    const { scenario, seed } = run;
    let longest = 0;
    const measure = async (on: readonly number[]): Promise<Measurement> => {
      const measured = await runner.run({ ...run, on }, RUN_SECONDS);
      longest = Math.max(longest, measured.cpuSeconds);
      return measured;
    };
    const tell = (verdict: string, { check, text }: Failure): void => {
      const where = `${(hunter.spentSeconds + longest).toFixed(0)} s, ${scenario} ${seed}`;
      console.log(`${verdict} (${where}): ${check}: ${text.slice(0, 200)}`);
    };
    const failed = (bug: number, failure: Failure): void => {
      const { id } = bugs[bug]!;
      tell(
        failure.isOfSimulator ? `not counted: ${id} breaks the simulator` : `caught ${id}`,
        failure,
      );
      if (!failure.isOfSimulator) left.delete(bug);
    };
    const all = await measure([...left]);
    const falseAlarm = all.failure && (await measure([])).failure;
    if (falseAlarm === undefined) await search([...left], { run: measure, failed }, all);
    else tell("fails without a bug", falseAlarm);
    runs.set(scenario, (runs.get(scenario) ?? 0) + 1);
    hunter.spentSeconds += longest;
    hunter.isOver = left.size === 0;
    return longest;
  }

  await runCommand({ seconds, firstSeed, scenarios, jobs: 1 }, hunter).finally(() => runner.stop());
  console.log([...runs].map((count) => count.join(" ")).join(", "));
  const missed = [...left].map((bug) => bugs[bug]!.id).join(" ");
  console.log(`caught ${bugs.length - left.size} of ${bugs.length}; missed: ${missed}`);
}

process.on("SIGINT", () => process.exit(130));
process.on("SIGTERM", () => process.exit(143));
await hunt(process.argv.slice(2)).catch((error: unknown) => {
  console.log(`error: ${(error as Error).message}`);
  process.exitCode = 2;
});
