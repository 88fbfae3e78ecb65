/**
 * `npm run planted`: plants each bug and counts the seeds that it takes to be caught, or does
 * something else with it (`options.ts`).
 */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { endWithReader } from "../../../cli/common/command-line.ts";
import { BUDGETS, type PlantedBug } from "./bug.ts";
import { inTurns } from "./child.ts";
import { enginesOf } from "./engines.ts";
import type { Failure } from "./hunt.ts";
import { startHunter, startsOf } from "./hunting.ts";
import { keepShrunk, replayKept, wholeRunOf } from "./kept.ts";
import { type Options, run } from "./options.ts";
import { planting } from "./plant.ts";
import { refresh } from "./refresh.ts";
import { HEADLINE, huntText, lineOf, reportAlarms, type Row, rowOf } from "./report.ts";
import { runUnitTest, UNIT_TESTS } from "./unit-tests.ts";

/** Enough for most: a run that fails only at its end takes seconds. */
const SHRINK_RUNS = 600;

const root = fileURLToPath(new URL("../../../..", import.meta.url));

/** Hunts for `bug` from every start, and tells how each hunt has ended. */
function huntFor(bug: PlantedBug, options: Options): Promise<Row> {
  const { starts, cpu: cpuSeconds, jobs } = options;
  const seeds = options.seeds ?? BUDGETS[bug.tier];
  return planting(root, bug, async (copy) => {
    const hunts = startsOf(starts).map((first) => async () => {
      const hunter = startHunter(copy);
      const limits = { seeds, cpuSeconds };
      const { scenarios } = bug;
      const hunted = await hunter.ask({ scenarios, first, original: root, ...limits });
      hunter.end();
      console.error(huntText(bug, first, hunted));
      reportAlarms(hunted);
      return hunted;
    });
    const all = await inTurns(hunts, jobs);
    const caught = all.find((hunted) => hunted.caught !== undefined)?.caught;
    if (options.keep && caught !== undefined) await keepCaught(bug, caught, options);
    return rowOf(all, seeds);
  });
}

async function keepCaught(bug: PlantedBug, caught: Failure, { runs }: Options): Promise<void> {
  const engines = await enginesOf(root, [bug]);
  const isKept = await engines.withBug(bug, (play) =>
    keepShrunk(root, bug, play, wholeRunOf(caught), runs ?? SHRINK_RUNS),
  );
  engines.end();
  console.error(`${bug.id}: ${isKept ? "kept" : "not kept"}`);
}

async function hunt(bugs: readonly PlantedBug[], options: Options): Promise<number> {
  console.log(HEADLINE);
  const survivors: string[] = [];
  for (const bug of bugs) {
    if (bug.scenarios.length === 0) {
      const problem = await runUnitTest(root, bug);
      console.log(`${bug.id} ${problem ?? "fails its test"}`);
      if (problem !== undefined) survivors.push(bug.id);
      continue;
    }
    const row = await huntFor(bug, options);
    console.log(lineOf(bug, row));
    if (row.survived > 0) survivors.push(bug.id);
  }
  if (survivors.length === 0) return 0;
  console.error(`planted: ${survivors.join(", ")} survived`);
  return 1;
}

/** Ends as the tests do, whose numbers `.ci/run` adds up. */
async function replay(bugs: readonly PlantedBug[], options: Options): Promise<number> {
  const engines = await enginesOf(root, bugs);
  const check = (bug: PlantedBug): Promise<string | undefined> =>
    UNIT_TESTS.has(bug.id)
      ? runUnitTest(root, bug)
      : engines.withBug(bug, (play) =>
          options.refresh ? refresh(root, bug, play, options) : replayKept(root, bug, play),
        );
  const replays = bugs.map((bug) => async () => {
    const problem = await check(bug).catch(String);
    console.log(`${bug.id} ${problem ?? "still fails"}`);
    return problem;
  });
  const problems = await inTurns(replays, options.jobs);
  engines.end();
  const failed = problems.filter((problem) => problem !== undefined).length;
  console.log(`${bugs.length - failed} passed, ${failed} failed`);
  return failed > 0 ? 1 : 0;
}

/** Runs a command of the simulator with the bug in the copy; its exit status is ours. */
function simulate({ id }: PlantedBug, copy: string, argv: readonly string[]): Promise<number> {
  const cli = join(copy, "dist/cli/main.js");
  // As under `npm run sim`, the command then loads the modules, which have the bug.
  const env = {
    ...process.env,
    npm_lifecycle_event: "sim",
    RUTILE_COMMAND: `npm run planted -- sim ${id}`,
  };
  const child = spawn(process.execPath, [cli, "sim", ...argv], { stdio: "inherit", env });
  // Ctrl-C is for the simulator; the copy is removed when it has ended.
  process.removeAllListeners("SIGINT").on("SIGINT", () => undefined);
  return new Promise((resolve, reject) => {
    child.on("error", reject);
    child.on("exit", (status) => resolve(status ?? 130));
  });
}

endWithReader();
// What is broken off leaves no copies and no hunts behind.
process.on("SIGINT", () => process.exit(130));
process.on("SIGTERM", () => process.exit(143));
process.exitCode = await run(process.argv.slice(2), {
  hunt,
  replay,
  simulate: (bug, argv) =>
    planting(root, bug, (copy) => simulate(bug, copy, argv), argv[0] !== "replay"),
});
