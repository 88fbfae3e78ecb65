/** `sim SCENARIO`: one run, a batch of many, or a campaign, as the flags say. */
import { type Command, InvalidArgumentError, Option } from "commander";
import {
  type Batch,
  type Campaign,
  type One,
  runBatch,
  runCampaign,
  runOne,
} from "../../sim/frontends/commands.ts";
import { firstSeedOf, NO_LAST, type Seeds, type Shard } from "../../sim/frontends/campaign/plan.ts";
import type { Simulator } from "./commands.ts";
import { time, whole } from "../common/numbers.ts";
import { jobs, seeds, shard } from "./flags.ts";
import { DEFAULT_BATCH } from "../../scenarios/index.ts";
import { EARLY_RUNS, TIMED_ONLY } from "../../scenarios/timed.ts";
import { hostFor } from "./scenarios/load.ts";
import { formatReference, isScenarioFile, type Overrides } from "./scenarios/reference.ts";
import { addOverrides, selectScenarios, sourceOf } from "./selection.ts";

const ALL = "all";
/** Unless all are asked for, this fraction of the time goes to scenarios that have had no run. */
const RESERVE = 1 / 6;
const LIST = '"npm run sim -- list --all" shows them';

interface Flags extends Overrides {
  readonly byReference?: true;
  readonly seed: number;
  readonly verbose?: true;
  readonly twice?: true;
  readonly html?: string;
  readonly save?: string;
  readonly seeds?: Seeds;
  readonly jobs: number;
  readonly json?: string;
  readonly novelty?: true;
  readonly neverRun?: string;
  readonly since?: string;
  /** In seconds, all three. */
  readonly hours?: number;
  readonly minutes?: number;
  readonly seconds?: number;
  readonly dir: string;
  readonly shard: Shard;
}

/** The flags of each mode: single run, batch, campaign. */
const ONE = ["seed", "verbose", "twice", "html", "save"];
const BATCH = ["json", "novelty", "neverRun", "since"];
const MANY = ["seeds", "jobs", ...BATCH];
const TIME = ["hours", "minutes", "seconds"];
const CAMPAIGN = [...TIME, "dir", "shard"];

function declare(program: Command, names: readonly string[]): Command {
  addOverrides(program)
    .argument(
      "[scenarios...]",
      `built-in scenarios, .mjs or .json files, or "${ALL}" (if none: the default batch, and with a time limit the others too)`,
      (text, earlier: readonly string[] | undefined) => {
        if (text === ALL || names.includes(text) || isScenarioFile(text))
          return [...(earlier ?? []), text];
        throw new InvalidArgumentError(
          `Expected a .mjs or .json file, or a built-in scenario; ${LIST}.`,
        );
      },
    )
    .option("--by-reference", "pass messages without encoding them, which is faster");
  program
    .optionsGroup("One run:")
    .option("--seed <n>", "random seed", whole(0), 1)
    .option("--verbose", "print the full log, and how often each check ran")
    .option("--twice", "run it once more, and compare event by event")
    .option("--html <file>", "write the run's timeline as an HTML page")
    .option("--save <file>", "save the run's schedule for replay");
  program
    .optionsGroup("A batch of runs:")
    .option(
      "--seeds <a..b>",
      "seed range per scenario (default: 1..20; a campaign picks new seeds)",
      seeds,
    )
    .option("--jobs <n>", "worker processes", jobs, 1)
    .option("--json <file>", "write all results")
    .option(
      "--never-run <file>",
      "list the functions, rules, error branches and limits not reached",
    )
    .option("--since <commit>", "limit --never-run to the code that has changed since then")
    .option("--novelty", "count the abstract states that the batch reaches");
  program
    .optionsGroup("A resumable campaign:")
    .option("--hours <n>", "time limit in hours", time(3600))
    .option("--minutes <n>", "time limit in minutes", time(60))
    .option("--seconds <n>", "time limit in seconds", time(1))
    .option("--dir <directory>", "directory of the journal and reports", "campaign")
    .addOption(
      new Option("--shard <i/n>", "run shard i (from 0) of n: every nth seed")
        .argParser(shard)
        .default({ index: 0, count: 1 }, "0/1"),
    );
  for (const option of program.options) {
    const name = option.attributeName();
    if (ONE.includes(name)) option.conflicts([...MANY, ...CAMPAIGN]);
    if (BATCH.includes(name)) option.conflicts(CAMPAIGN);
  }
  return program;
}

export function addRuns(program: Command, { scenarios, host, end }: Simulator): void {
  const names = scenarios.filter((one) => one.runsOnlyByName !== true).map(({ name }) => name);
  const defaults = DEFAULT_BATCH.map(({ name }) => name).filter((name) => names.includes(name));
  const known = scenarios.map(({ name }) => name);
  const run = async (named: readonly string[], flags: Flags, command: Command): Promise<number> => {
    const name = named.includes(ALL) ? ALL : named[0];
    const isSeveral = name === ALL || named.length > 1;
    const refuse: Refuse = (problem) => command.error(`error: ${problem}`);
    const given = (those: readonly string[]): string | undefined =>
      those.find((flag) => command.getOptionValueSource(flag) === "cli");
    if (name === undefined && given([...MANY, ...CAMPAIGN]) === undefined)
      return refuse(`missing scenario; ${LIST}. With --seeds or --minutes, none is needed`);
    if (flags.since !== undefined && flags.neverRun === undefined)
      return refuse("--since needs --never-run");
    const timed = [...defaults, ...TIMED_ONLY.filter((one) => known.includes(one))];
    const unnamed = given(TIME) === undefined ? defaults : [...new Set([...timed, ...names])];
    const asked = name === undefined ? unnamed : name === ALL ? names : [...new Set(named)];
    const loaded = await selectScenarios(asked, flags, { scenarios, host }, command);
    const [chosen, sources] = [loaded.map((one) => one.name), loaded.map(sourceOf)];
    const one = given(ONE);
    if (isSeveral && one !== undefined) return refuse(`--${one} needs a single scenario`);
    if (given(CAMPAIGN) !== undefined) {
      const first = firstSeedOf(host.campaigns.build());
      const weights = Object.fromEntries(loaded.map((each) => [each.name, each.weight ?? 1]));
      const earlyRuns = (source: string): number =>
        defaults.includes(source) ? EARLY_RUNS : Number(timed.includes(source));
      const early = Object.fromEntries(chosen.map((each, i) => [each, earlyRuns(sources[i]!)]));
      const reserve = name === ALL ? 1 : RESERVE;
      const campaign = { ...campaignOf(chosen, flags, first, refuse), weights, early, reserve };
      return runCampaign(campaign, hostFor(host, loaded));
    }
    if (name === undefined || isSeveral || given(MANY) !== undefined) {
      // A deployment runs long, and without code of the user's it has no new way to differ.
      const unrepeated = loaded.flatMap((each) =>
        each.deployment && !each.driver ? each.name : [],
      );
      const areFiles = sources.every(isScenarioFile);
      const batch = { ...batchOf(chosen, flags, refuse), areFiles, unrepeated };
      if (flags.neverRun === undefined) return runBatch(batch, host);
      const { runWithCoverage } = await import("./coverage/never-run.ts");
      return runWithCoverage(batch, flags.neverRun, flags.since, host);
    }
    return runOne(oneOf(formatReference(name, flags), flags), loaded, host);
  };
  declare(program, known).action(async (named: readonly string[], flags: Flags, command: Command) =>
    end(await run(named, flags, command)),
  );
}

/** Exits with a one-line usage error. */
type Refuse = (problem: string) => never;

const oneOf = (scenario: string, flags: Flags): One => ({
  scenario,
  seed: String(flags.seed),
  byReference: flags.byReference === true,
  verbose: flags.verbose === true,
  twice: flags.twice === true,
  html: flags.html,
  save: flags.save,
});

function batchOf(scenarios: readonly string[], flags: Flags, refuse: Refuse): Batch {
  const { seeds: range = { first: 1, last: 20 }, jobs: at, json } = flags;
  if (range.last === NO_LAST)
    return refuse("missing limit: give --hours N, or --seeds A..B with an end");
  return {
    ...range,
    scenarios,
    json,
    jobs: at,
    byReference: flags.byReference === true,
    novelty: flags.novelty === true,
  };
}

function campaignOf(
  scenarios: readonly string[],
  flags: Flags,
  first: number,
  refuse: Refuse,
): Omit<Campaign, "weights" | "early" | "reserve"> {
  const { hours = 0, minutes = 0, seconds = 0, dir: directory, jobs: at } = flags;
  const range = flags.seeds ?? { first, last: NO_LAST };
  const total = hours + minutes + seconds;
  if (total === 0 && range.last === NO_LAST) {
    return refuse("missing limit: give --hours N or --minutes N, or --seeds A..B with an end");
  }
  const byReference = flags.byReference === true;
  return {
    plan: { scenarios, ...range, shard: flags.shard, byReference },
    directory,
    seconds: total === 0 ? Infinity : total,
    jobs: at,
  };
}
