/** The command line of `npm run planted`. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { commandLine, type Output, statusOf } from "../../../cli/common/command-line.ts";
import { whole } from "../../../cli/common/numbers.ts";
import type { Shard } from "../../../sim/frontends/campaign/plan.ts";
import { shard } from "../../../cli/sim/flags.ts";
import { shardOf } from "../../rig/runner/shards.ts";
import type { PlantedBug } from "./bug.ts";
import { BUGS } from "./bugs.ts";
import { FOUND_BUGS } from "./found.ts";

const ALL_BUGS: readonly PlantedBug[] = [...BUGS, ...FOUND_BUGS];

export interface Options {
  /** Hunts of each bug, and processes at a time. */
  readonly starts: number;
  readonly jobs: number;
  /** Most seeds of a hunt, where it is not what the bug's tier allows. */
  readonly seeds?: number;
  /** Most seconds of a processor for a hunt. */
  readonly cpu: number;
  /** What the first hunt catches is cut down, and its schedule is kept. */
  readonly keep?: true;
  /** The schedules that are kept are played. */
  readonly replay?: true;
  /** Records each schedule again, and replaces one that no longer fails. */
  readonly refresh?: true;
  /** Most runs for shrinking one failure. */
  readonly runs?: number;
  readonly shard?: Shard;
}

/** What can be asked for; each gives an exit status. */
export interface Acts {
  readonly hunt: (bugs: readonly PlantedBug[], options: Options) => Promise<number>;
  readonly replay: (bugs: readonly PlantedBug[], options: Options) => Promise<number>;
  /** Runs a command of the simulator with the bug in place. */
  readonly simulate: (bug: PlantedBug, argv: readonly string[]) => Promise<number>;
}

/** Does what `argv` says; gives the exit status: 2 where the command line is wrong. */
export async function run(argv: readonly string[], acts: Acts, output?: Output): Promise<number> {
  let status = 0;
  const program = commandLine("npm run planted --", output)
    .description(
      "Plants known bugs in a copy of the built project, and counts the seeds that the simulator " +
        "takes to catch each. The status is 1 where one survives.",
    )
    .argument("[bugs...]", "as R01 T09 (default: all)", eachBug)
    .addHelpText("after", `\nBugs: ${ALL_BUGS.map(({ id }) => id).join(" ")}`);
  declareFlags(program).action(async (named: readonly PlantedBug[], options: Options) => {
    const replays = options.replay ?? options.refresh ?? false;
    const bugs = (replays || named.length > 0 ? ALL_BUGS : BUGS).filter(
      (bug) => named.length === 0 || named.includes(bug),
    );
    const act = replays ? acts.replay : acts.hunt;
    status = await act(shardOf(bugs, options.shard), options);
  });
  program
    .command("sim")
    .description("run a command of the simulator on an engine that has the bug")
    .usage("<bug> <arguments...>")
    .argument("<bug>", "as R01", bugCalled)
    .argument("<arguments...>", 'as for "npm run sim --"')
    .allowUnknownOption()
    .passThroughOptions()
    .action(async (bug: PlantedBug, rest: readonly string[]) => {
      status = await acts.simulate(bug, rest);
    });
  program
    .command("list")
    .description("print what each bug breaks, and its source")
    .argument("[bugs...]", "as R01 T09 (default: all)", eachBug)
    .action((named: readonly PlantedBug[]) => {
      const lines = (named.length > 0 ? named : ALL_BUGS).map(
        ({ id, name, source }) => `${id}: ${name} (${source})\n`,
      );
      program.configureOutput().writeOut?.(lines.join(""));
    });
  const wrong = await statusOf(program.parseAsync(argv, { from: "user" }));
  return wrong === 0 ? status : wrong;
}

/** Flags of a plain hunt, which a replay does not have. */
const OF_HUNTS = ["starts", "seeds", "cpu", "keep", "refresh", "runs"];

const declareFlags = (program: Command): Command =>
  program
    .option("--starts <n>", "hunts of each bug, from seeds a million apart", whole(1), 5)
    .option("--seeds <n>", "most seeds of a hunt (default: what the bug's tier allows)", whole(1))
    .addOption(
      new Option("--cpu <n>", "most seconds of a processor for a hunt")
        .argParser(whole(1))
        .default(Infinity, "no limit"),
    )
    .option("--jobs <n>", "processes at a time", whole(1), 2)
    .option("--shard <i/n>", "take only shard i (from 0) of n: every nth bug", shard)
    .option("--keep", "cut down what the first hunt catches, and keep the schedule for --replay")
    .option(
      "--refresh",
      "record the kept schedules again, and replace those that no longer fail (--cpu defaults to 120)",
    )
    .option("--runs <n>", "most runs for shrinking (default: 600, or 30 with --refresh)", whole(1))
    .addOption(
      new Option("--replay", "play the schedules that are kept: each must still fail").conflicts(
        OF_HUNTS,
      ),
    );

function bugCalled(text: string): PlantedBug {
  const bug = ALL_BUGS.find(({ id }) => id === text);
  if (bug === undefined) throw new InvalidArgumentError('"--help" lists the bugs.');
  return bug;
}

/** Collects them. */
const eachBug = (text: string, before: readonly PlantedBug[] = []): readonly PlantedBug[] => [
  ...before,
  bugCalled(text),
];
