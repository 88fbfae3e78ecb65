/** `npm run mutate`: measures how many random mutants of the engine the simulator catches. */
import { createHash } from "node:crypto";
import { fileURLToPath } from "node:url";
import { Option } from "commander";
import { commandLine, endWithReader, statusOf } from "../../runtime/cli/command-line.ts";
import { whole } from "../../runtime/cli/numbers.ts";
import { SCENARIOS } from "../../scenarios/index.ts";
import { buildName } from "../../simhost/campaign/build.ts";
import { LIMITS } from "../../simhost/cli/watchdog.ts";
import { Journal } from "./journal.ts";
import { ORDERS, runsOf } from "./order.ts";
import { resultLines, siteLine, summaryOf } from "./report.ts";
import { Runner, setupOf } from "./runner.ts";
import { allSites, sampleOf, type Site } from "./sites.ts";
import { type Measurement, type Result, type Run, tryMutant } from "./trial.ts";

interface Options {
  readonly seed: string;
  readonly count: number;
  readonly jobs: number;
  readonly budget: number;
  readonly journal: string;
  readonly scenario?: readonly string[];
  readonly list?: true;
}

const root = fileURLToPath(new URL("../../..", import.meta.url));

async function runSample(
  sample: readonly Site[],
  journal: Journal,
  options: Options,
): Promise<void> {
  const setup = setupOf(root, sample);
  const results = new Map<Site, Result>();
  const baselines = new Map<string, Promise<Measurement>>();
  const queue = sample.entries();
  const runners = Array.from({ length: options.jobs }, () => new Runner(setup));
  process.on("exit", () => runners.forEach((runner) => runner.stop()));

  const work = async (runner: Runner): Promise<void> => {
    const unchanged = (run: Run): Promise<Measurement> => {
      const name = `${run.scenario} --seed ${run.seed}`;
      const baseline = baselines.get(name) ?? runner.run({ ...run, mutant: -1 }, LIMITS.seconds);
      baselines.set(name, baseline);
      return baseline;
    };
    for (const [mutant, site] of queue) {
      let result = journal.get(site.id);
      if (result === undefined) {
        result = await tryMutant(
          mutant,
          runsOf(options.scenario ?? ORDERS[site.area]),
          options.budget,
          {
            unchanged,
            mutated: (run, limitSeconds) => runner.run({ ...run, mutant }, limitSeconds),
          },
        );
        journal.add(site.id, result);
      }
      results.set(site, result);
      console.log(resultLines(site, result));
    }
    runner.stop();
  };
  await Promise.all(runners.map(work));
  console.log(`\n${summaryOf(results)}`);
  for (const [name, baseline] of baselines) {
    const { failure } = await baseline;
    if (failure === undefined) continue;
    console.error(`${name} fails without a mutant and was not counted: ${failure.text}`);
    process.exitCode = 1;
  }
}

function openJournal({ journal, budget, scenario }: Options): Journal {
  const order = createHash("sha256")
    .update(JSON.stringify(scenario ?? ORDERS))
    .digest("hex");
  try {
    return new Journal(journal, `build ${buildName()}, order ${order.slice(0, 8)}, ${budget} s`);
  } catch (error) {
    return program.error(`error: --journal: ${(error as Error).message}`);
  }
}

async function mutate(places: readonly string[], options: Options): Promise<void> {
  const isAt = ({ id }: Site, place: string): boolean =>
    id === place || id.startsWith(`${place}:`) || id.startsWith(place.replace(/\/?$/, "/"));
  const all = allSites(root);
  const unknown = places.find((place) => !all.some((site) => isAt(site, place)));
  if (unknown !== undefined) program.error(`error: there is no mutant at ${unknown}; see --list`);
  const sites = all.filter(
    (site) => places.length === 0 || places.some((place) => isAt(site, place)),
  );
  if (options.list) return console.log(sites.map(siteLine).join("\n"));
  const { seed, count, budget } = options;
  const journal = openJournal(options);
  const sample = sampleOf(sites, seed, count);
  console.log(
    `${sample.length} of ${sites.length} mutants, seed ${seed}, ${budget} CPU-seconds each\n`,
  );
  await runSample(sample, journal, options);
}

const program = commandLine("npm run mutate --")
  .description(
    "Removes guards and flips comparisons in the engine, and runs the simulator on each mutant.",
  )
  .argument("[places...]", "sample only these folders, files, lines (FILE:LINE) or mutants")
  .option("--seed <text>", "selects the sample", "1")
  .option("--count <n>", "size of the sample", whole(1), 40)
  .option("--budget <n>", "CPU-seconds per mutant", whole(1), 60)
  .option("--jobs <n>", "processes at a time", whole(1), 2)
  .option("--journal <file>", "keeps finished mutants, which a later call skips", "mutation.log")
  .addOption(
    new Option("--scenario <names...>", "run these instead of the usual order").choices(
      SCENARIOS.map(({ name }) => name),
    ),
  )
  .option("--list", "print all mutants of the places, and run nothing");

endWithReader();
process.on("SIGINT", () => process.exit(130));
process.on("SIGTERM", () => process.exit(143));
const status = await statusOf(program.action(mutate).parseAsync());
if (status !== 0) process.exitCode = status;
