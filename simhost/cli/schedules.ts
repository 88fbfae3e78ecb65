/** The commands of `sim` that are about schedules: files that say what was decided in a run. */
import { type Command, Option } from "commander";
import { replay, runDebug, runShrink, showSchedule, type Subject } from "../../sim/cli.ts";
import { RANDOM, type Strategy } from "../../sim/search/strategy.ts";
import type { Simulator } from "./commands.ts";
import { whole } from "../../runtime/cli/numbers.ts";
import { jobs, strategy } from "./flags.ts";

interface SeedFlags {
  readonly seed?: number;
  readonly strategy?: Strategy;
  readonly byReference?: true;
}

export function addSchedules(program: Command, { scenarios, host, end }: Simulator): void {
  const list = scenarios.map(({ name }) => name);
  program
    .command("show")
    .description("print a schedule in words")
    .argument("<file>", "the schedule")
    .action((file: string) => end(showSchedule(file, scenarios, host)));
  program
    .command("replay")
    .description("run a schedule, and tell what happens")
    .argument("<file>", "the schedule")
    .option("--verbose", "print the whole story, however long it is")
    .option("--html <file>", "draw the run: one page for any browser")
    .action(async (file: string, flags: { readonly verbose?: true; readonly html?: string }) =>
      end(
        await replay({ file, verbose: flags.verbose === true, html: flags.html }, scenarios, host),
      ),
    );
  aboutRun(program.command("debug"))
    .description('go through a run event by event, forth and back; "help" lists what to type')
    .action(async (what: string, flags: SeedFlags, command: Command) =>
      end(await runDebug(subjectOf(what, flags, list, command), scenarios, host)),
    );
  aboutRun(program.command("shrink"))
    .description("cut a failing run down to the few decisions that make it fail")
    .option("--jobs <n>", "processes at a time; the result is the same", jobs, 1)
    .option("--runs <n>", "at most", whole(1), 2000)
    .option(
      "--out <file>",
      "where the schedule goes (default: the file, or SCENARIO-SEED.schedule)",
    )
    .action(async (what: string, flags: ShrinkFlags, command: Command) => {
      const subject = subjectOf(what, flags, list, command);
      const out = flags.out ?? subject.file ?? `${what}-${subject.seed}.schedule`;
      end(
        await runShrink({ ...subject, jobs: flags.jobs, runs: flags.runs, out }, scenarios, host),
      );
    });
}

interface ShrinkFlags extends SeedFlags {
  readonly jobs: number;
  readonly runs: number;
  readonly out?: string;
}

/** Takes a scenario with a seed, or a schedule. */
const aboutRun = (command: Command): Command =>
  command
    .argument("<what>", "a scenario, or the file of a schedule")
    .option("--seed <n>", "of the scenario (default: 1)", whole(0))
    .addOption(
      new Option("--strategy <name>", "with which it was found (default: random)").argParser(
        strategy,
      ),
    )
    .option("--by-reference", "where it was found so");

/** What is no scenario is a file; where a seed is given, too, a scenario was meant. */
function subjectOf(
  what: string,
  { seed, strategy: searched, byReference }: SeedFlags,
  scenarios: readonly string[],
  command: Command,
): Subject {
  const isFile = !scenarios.includes(what);
  if (isFile && (seed ?? searched ?? byReference) !== undefined) {
    command.error(`error: unknown scenario "${what}"; "npm run sim -- list" shows them`);
  }
  return {
    file: isFile ? what : undefined,
    scenario: what,
    seed: String(seed ?? 1),
    strategy: searched ?? RANDOM,
    byReference: byReference === true,
  };
}
