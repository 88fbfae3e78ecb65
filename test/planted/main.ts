/**
 * `npm run planted`: plants each bug and counts the seeds that it takes to be caught, or does
 * something else with it (`options.ts`).
 */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { endWithReader } from "../../runtime/cli/command-line.ts";
import { BUDGETS, type PlantedBug } from "./bug.ts";
import { inTurns } from "./child.ts";
import { startHunter, startsOf } from "./hunting.ts";
import { keep, replayerOf } from "./kept.ts";
import { type Options, run } from "./options.ts";
import { writePages } from "./pages.ts";
import { planting } from "./plant.ts";
import { raiseLevel } from "./raise-level.ts";
import { record } from "./recording.ts";
import { refresh } from "./refresh.ts";
import { HEADLINE, huntText, lineOf, reportAlarms, type Row, rowOf } from "./report.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));

/** Hunts for `bug` from every start, and tells how each hunt has ended. */
function huntFor(bug: PlantedBug, options: Options): Promise<Row> {
  const { starts, cpu: cpuSeconds, jobs } = options;
  const seeds = options.seeds ?? BUDGETS[bug.tier];
  return planting(root, bug, async (copy) => {
    const hunts = startsOf(starts).map((first) => async () => {
      const hunter = startHunter(copy);
      const limits = { done: 0, seeds, cpuSeconds, warmUp: 0 };
      const { scenarios } = bug;
      const hunted = await hunter.ask({ scenarios, first, original: root, ...limits });
      hunter.end();
      console.error(huntText(bug, first, hunted));
      reportAlarms(hunted);
      return hunted;
    });
    const all = await inTurns(hunts, jobs);
    const caught = all.find((hunted) => hunted.caught !== undefined)?.caught;
    if (options.keep && caught !== undefined)
      console.error(await keep(copy, root, bug, caught, options.runs));
    return rowOf(all, seeds);
  });
}

async function hunt(bugs: readonly PlantedBug[], options: Options): Promise<number> {
  console.log(HEADLINE);
  const survivors: string[] = [];
  for (const bug of bugs) {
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
  const replayer = await replayerOf(root, bugs);
  const replays = bugs.map((bug) => async () => {
    let problem = await replayer.replay(bug).catch(String);
    if (problem !== undefined && options.refresh)
      problem = await refresh(root, bug, options).catch(String);
    console.log(`${bug.id} ${problem ?? "still fails"}`);
    return problem;
  });
  const problems = await inTurns(replays, options.jobs);
  replayer.end();
  if (options.refresh) writePages(root);
  const failed = problems.filter((problem) => problem !== undefined).length;
  console.log(`${bugs.length - failed} passed, ${failed} failed`);
  return failed > 0 ? 1 : 0;
}

/** A schedule that stays at its level is no failure. `--refresh` then repairs the outdated ones. */
async function raiseLevels(bugs: readonly PlantedBug[], options: Options): Promise<number> {
  const raises = bugs.map((bug) => async () => {
    const outcome = await raiseLevel(root, bug, options);
    if (outcome !== undefined) console.log(`${bug.id} ${outcome}`);
  });
  await inTurns(raises, options.jobs);
  return options.refresh ? replay(bugs, options) : 0;
}

/** Runs a command of the simulator with the bug in the copy; its exit status is ours. */
function simulate({ id }: PlantedBug, copy: string, argv: readonly string[]): Promise<number> {
  const cli = join(copy, "dist/runtime/cli.js");
  const env = { ...process.env, RUTILE_COMMAND: `npm run planted -- sim ${id}` };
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
  raiseLevel: raiseLevels,
  record: (bugs, { jobs, renew = false }) => record(root, bugs, { jobs, renew }),
  simulate: (bug, argv) =>
    planting(root, bug, (copy) => simulate(bug, copy, argv), argv[0] !== "replay"),
});
