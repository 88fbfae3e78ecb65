/**
 * `npm run check -- mutation`: measures how many random mutants of the engine the simulator
 * catches.
 */
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Option } from "commander";
import { commandLine, endWithReader, statusOf } from "../../../cli/common/command-line.ts";
import { whole } from "../../../cli/common/numbers.ts";
import { SCENARIOS } from "../../../scenarios/index.ts";
import { buildName } from "../../../cli/sim/campaign/build.ts";
import { changesSince } from "../../../cli/sim/coverage/changed-lines.ts";
import { runCounted } from "../planted/counted-runs.ts";
import { runCommand } from "./command.ts";
import { HARMLESS } from "./harmless.ts";
import { resultLines, summaryOf } from "./report.ts";
import { Runner } from "./runner.ts";
import { allSites, instrument, sampleOf, type Site } from "./sites.ts";
import { type Measure, Survey } from "./survey.ts";

interface Options {
  readonly seed: string;
  readonly count: number;
  readonly jobs: number;
  readonly budget: number;
  readonly runs?: number;
  readonly firstSeed: number;
  readonly journal?: string;
  readonly scenario?: readonly string[];
  readonly since?: string;
  readonly list?: true;
}

const root = fileURLToPath(new URL("../../../..", import.meta.url));

async function runSurvey(sample: readonly Site[], options: Options): Promise<Survey> {
  const { budget: seconds, runs, jobs, firstSeed, scenario: scenarios = [] } = options;
  const files = new Map<string, string>();
  for (const file of new Set(sample.map((site) => site.file))) {
    const code = instrument(file, readFileSync(join(root, file), "utf8"), sample);
    files.set(join("dist", file.replace(/\.ts$/, ".js")), code);
  }
  const runners = Array.from({ length: jobs }, () => new Runner(root, files, sample.length));
  const stop = (): void => runners.forEach((runner) => runner.stop());
  process.on("exit", stop);
  const idle = [...runners];
  const measure: Measure = (task, limitSeconds) => {
    const runner = idle.pop()!;
    return runner.run(task, limitSeconds).finally(() => idle.push(runner));
  };
  const survey: Survey = new Survey(sample.length, measure, (mutant) =>
    console.log(resultLines(sample[mutant]!, survey.results[mutant]!)),
  );
  const budget = { seconds, firstSeed, scenarios, jobs };
  const hunt = runs === undefined ? runCommand(budget, survey) : runCounted(runs, budget, survey);
  await hunt.finally(stop);
  return survey;
}

function append(journal: string | undefined, text: string): void {
  try {
    if (journal !== undefined) appendFileSync(journal, text);
  } catch (error) {
    program.error(`error: --journal: ${(error as Error).message}`);
  }
}

function changedOf(sites: readonly Site[], since: string | undefined): readonly Site[] {
  if (since === undefined) return sites;
  const changes = changesSince(root, since);
  if (!changes.ok) return program.error(`error: ${changes.problem}`);
  return sites.filter(({ file, place }) => changes.hasChanged(file, Number(place.split(":")[1])));
}

async function mutate(places: readonly string[], options: Options): Promise<void> {
  const isAt = ({ place }: Site, given: string): boolean =>
    `${place}:`.startsWith(`${given}:`) || place.startsWith(given.replace(/\/?$/, "/"));
  const all = allSites(
    root,
    (file) => places.length === 0 || places.some((one) => file.startsWith(one.split(":")[0]!)),
  );
  const unknown = places.find((place) => !all.some((site) => isAt(site, place)));
  if (unknown !== undefined) program.error(`error: there is no mutant at ${unknown}; see --list`);
  const sites = changedOf(all, options.since).filter(
    (site) => places.length === 0 || places.some((one) => isAt(site, one)),
  );
  if (sites.length === 0) return console.log(`no guard has changed since ${options.since}`);
  if (options.list) {
    for (const { place, name } of sites)
      console.log(`${place}  ${name}${name in HARMLESS ? `  (harmless: ${HARMLESS[name]})` : ""}`);
    return;
  }
  const { seed, count, journal } = options;
  const unmarked = sites.filter(({ name }) => !(name in HARMLESS));
  const sample = sampleOf(unmarked, seed, count);
  if (sample.length === 0) program.error("error: all of these mutants are marked harmless");
  append(journal, "");
  const marked = `${sites.length - unmarked.length} more are marked harmless`;
  console.log(`${sample.length} of ${unmarked.length} mutants (${marked}), seed ${seed}\n`);
  const { results, falseAlarms, seeds, spentSeconds, totalSeconds } = await runSurvey(
    sample,
    options,
  );
  for (const which of ["unnoticed", "never decided"]) {
    for (const [i, site] of sample.entries())
      if (results[i]!.class === which) console.log(resultLines(site, results[i]!));
  }
  console.log(`\n${summaryOf(sample, results)}`);
  const total = `${totalSeconds.toFixed(0)} with the search for causes`;
  console.log(`${seeds} seeds in ${spentSeconds.toFixed(0)} CPU-seconds; ${total}`);
  const mutants = sample.map(({ name, place }, i) => ({ name, place, ...results[i] }));
  append(journal, `${JSON.stringify({ build: buildName(), places, ...options, mutants })}\n`);
  for (const alarm of falseAlarms) {
    console.error(`${alarm.scenario} --seed ${alarm.seed} fails without a mutant: ${alarm.text}`);
    process.exitCode = 1;
  }
}

const program = commandLine("npm run check -- mutation")
  .description("Removes guards and their terms from the engine, and hunts them in the simulator.")
  .argument("[places...]", "sample only these folders, files, or FILE:LINE[:COLUMN]")
  .option("--since <commit>", "sample only the lines that have changed since then")
  .option("--seed <text>", "selects the sample", "1")
  .option("--count <n>", "size of the sample", whole(1), 200)
  .option("--budget <n>", "CPU-seconds of runs, without the search for causes", whole(1), 600)
  .addOption(
    new Option("--runs <n>", "number of runs, in place of --budget")
      .argParser(whole(1))
      .conflicts("budget"),
  )
  .option("--first-seed <n>", "of each scenario", whole(0), 1)
  .option("--jobs <n>", "processes at a time", whole(1, 256), 1)
  .option("--journal <file>", "append the results, as a line of JSON")
  .addOption(
    new Option("--scenario <names...>", "run only these").choices(
      SCENARIOS.map(({ name }) => name),
    ),
  )
  .option("--list", "print all mutants of the places, and run nothing");

endWithReader();
process.on("SIGINT", () => process.exit(130));
process.on("SIGTERM", () => process.exit(143));
const status = await statusOf(program.action(mutate).parseAsync());
if (status !== 0) process.exitCode = status;
