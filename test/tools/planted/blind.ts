/**
 * `node dist/test/tools/planted/blind.js FILE [CPU-SECONDS | --runs N] [FIRST-SEED] [SCENARIO...]`:
 * hunts the bugs of a JSON file in the runs that `rutile sim --seconds` chooses. All bugs that are
 * not yet caught are on at once, so many cost little more than one. A bug counts only if a check
 * fails with that bug alone, and none without it. Each seed is charged one whole run.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { whole } from "../../../cli/common/numbers.ts";
import { runCommand } from "../mutation/command.ts";
import { Runner } from "../mutation/runner.ts";
import { Survey } from "../mutation/survey.ts";
import type { Failure, Run } from "../mutation/worker.ts";
import type { PlantedBug } from "./bug.ts";
import { runCounted } from "./counted-runs.ts";
import { editedCode, originalCode, planting } from "./plant.ts";
import { ConflictError, type Files, withSwitches } from "./switches.ts";

const root = fileURLToPath(new URL("../../../..", import.meta.url));

/** Each bug has the switch of its index. Throws if one cannot be planted, or does not compile. */
async function switched(bugs: readonly PlantedBug[]): Promise<Files> {
  const edited = new Map<string, Files>();
  for (const [i, bug] of bugs.entries())
    edited.set(String(i), await planting(root, bug, () => editedCode(root, bug)));
  try {
    const { files, ids } = withSwitches(await originalCode(root, bugs), edited);
    const outside = bugs.find((_, i) => !ids.has(String(i)));
    if (outside !== undefined) throw new Error(`${outside.id} edits code outside a function`);
    return files;
  } catch (error) {
    if (error instanceof ConflictError)
      error.message = `${error.ids.map((i) => bugs[Number(i)]!.id).join(", ")}: ${error.message}`;
    throw error;
  }
}

async function hunt(args: string[]): Promise<void> {
  const { values, positionals } = parseArgs({
    args,
    options: { runs: { type: "string" } },
    allowPositionals: true,
  });
  if (values.runs !== undefined && positionals.length > 0) positionals.splice(1, 0, values.runs);
  const [file, budget = "270", first = "1", ...scenarios] = positionals;
  if (file === undefined)
    throw new Error("give FILE [CPU-SECONDS | --runs N] [FIRST-SEED] [SCENARIO...]");
  const [limit, firstSeed] = [whole(1)(budget), whole(0)(first)];
  const { bugs } = JSON.parse(readFileSync(file, "utf8")) as { bugs: readonly PlantedBug[] };
  const runner = new Runner(root, await switched(bugs), bugs.length);
  process.on("exit", () => runner.stop());
  const tell = (verdict: string, { scenario, seed }: Run, { check, text }: Failure): void => {
    const where = `run ${survey.seeds}, ${survey.spentSeconds.toFixed(0)} s, ${scenario} ${seed}`;
    console.log(`${verdict} (${where}): ${check}: ${text.slice(0, 200)}`);
  };
  const survey: Survey = new Survey(bugs.length, runner.run.bind(runner), (bug) => {
    const { run, failure } = survey.results[bug]!;
    tell(`caught ${bugs[bug]!.id}`, run!, failure!);
  });
  const plan = { firstSeed, scenarios, jobs: 1 };
  const hunting =
    values.runs === undefined
      ? runCommand({ ...plan, seconds: limit }, survey)
      : runCounted(limit, plan, survey);
  await hunting.finally(() => runner.stop());
  for (const alarm of survey.falseAlarms) tell("fails without a bug", alarm, alarm);
  for (const [i, { run, failure }] of survey.results.entries()) {
    if (failure?.isOfSimulator === true)
      tell(`not counted: ${bugs[i]!.id} breaks the simulator`, run!, failure);
  }
  const missed = bugs.filter((_, i) => survey.results[i]!.class !== "caught").map(({ id }) => id);
  console.log(`${survey.seeds} seeds in ${survey.spentSeconds.toFixed(0)} CPU-seconds`);
  console.log(
    `caught ${bugs.length - missed.length} of ${bugs.length}; missed: ${missed.join(" ")}`,
  );
}

process.on("SIGINT", () => process.exit(130));
process.on("SIGTERM", () => process.exit(143));
await hunt(process.argv.slice(2)).catch((error: unknown) => {
  console.log(`error: ${(error as Error).message}`);
  process.exitCode = 2;
});
