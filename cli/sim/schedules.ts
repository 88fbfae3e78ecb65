/** The `show`, `replay`, `debug` and `shrink` commands. */
import { parse } from "node:path";
import type { Command } from "commander";
import {
  replay,
  runDebug,
  runShrink,
  showSchedule,
  type Subject,
} from "../../sim/frontends/commands.ts";
import type { Simulator } from "./commands.ts";
import { whole } from "../common/numbers.ts";
import { jobs } from "./flags.ts";
import { decodeSchedule } from "../../sim/runs/schedule-file.ts";
import type { Scenario } from "../../sim/runs/scenario.ts";
import {
  formatReference,
  isScenarioFile,
  type Overrides,
  parseReference,
} from "./scenarios/reference.ts";
import { addOverrides, loadScenarios, selectScenarios } from "./selection.ts";

interface SeedFlags extends Overrides {
  readonly seed?: number;
  readonly byReference?: true;
}

export function addSchedules(program: Command, simulator: Simulator): void {
  const { host, end } = simulator;
  program
    .command("show")
    .description("print a schedule in words")
    .argument("<file>", "the schedule")
    .action((file: string) => end(showSchedule(file, host)));
  program
    .command("replay")
    .description("replay a schedule")
    .argument("<file>", "the schedule")
    .option("--verbose", "print the full log, and how often each check ran")
    .option("--html <file>", "write the run's timeline as an HTML page")
    .option("--skip-internal-checks", "ignore the internal invariants, except a recorded one")
    .action(
      async (
        file: string,
        flags: {
          readonly verbose?: true;
          readonly html?: string;
          readonly skipInternalChecks?: true;
        },
        command: Command,
      ) => {
        const scenarios = await scenariosFor({ file, scenario: "" }, simulator, command);
        end(
          await replay(
            {
              file,
              verbose: flags.verbose === true,
              html: flags.html,
              skipInternalChecks: flags.skipInternalChecks === true,
            },
            scenarios,
            host,
          ),
        );
      },
    );
  aboutRun(program.command("debug"))
    .description('step through a run in both directions; "help" lists the commands')
    .action(async (what: string, flags: SeedFlags, command: Command) => {
      const subject = subjectOf(what, flags, simulator, command);
      end(await runDebug(subject, await scenariosFor(subject, simulator, command), host));
    });
  aboutRun(program.command("shrink"))
    .description("reduce a failing run to the few decisions that make it fail")
    .option("--jobs <n>", "worker processes; the result is the same", jobs, 1)
    .option("--runs <n>", "maximum number of runs", whole(1), 2000)
    .option(
      "--out <file>",
      "where the schedule goes (default: the file, or SCENARIO-SEED.schedule)",
    )
    .action(async (what: string, flags: ShrinkFlags, command: Command) => {
      const subject = subjectOf(what, flags, simulator, command);
      const scenarios = await scenariosFor(subject, simulator, command);
      const out = flags.out ?? subject.file ?? `${parse(what).name}-${subject.seed}.schedule`;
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
  addOverrides(command)
    .argument("<what>", "a built-in scenario, a scenario file or a schedule file")
    .option("--seed <n>", "random seed (default: 1)", whole(0))
    .option("--by-reference", "the run used --by-reference");

/** The scenario that a schedule file names; undefined if the file is not a readable schedule. */
function referenceIn(file: string, { host }: Simulator): string | undefined {
  const read = host.readFile(file);
  const decoded = read.ok ? decodeSchedule(read.bytes) : undefined;
  return decoded?.ok === true ? decoded.file.scenario : undefined;
}

/** Loads the subject's scenario. The command itself reports an unreadable schedule. */
async function scenariosFor(
  { file, scenario }: Pick<Subject, "file" | "scenario">,
  simulator: Simulator,
  command: Command,
): Promise<readonly Scenario[]> {
  const reference = file === undefined ? scenario : referenceIn(file, simulator);
  if (reference === undefined || !isScenario(parseReference(reference).source, simulator))
    return [];
  if (file !== undefined) return loadScenarios([reference], simulator.scenarios, command);
  const { source, ...overrides } = parseReference(reference);
  return selectScenarios([source], overrides, simulator, command);
}

/** A schedule is recognised by its content, since it may have been saved under any name. */
const isScenario = (what: string, simulator: Simulator): boolean =>
  simulator.scenarios.some(({ name }) => name === what) ||
  (isScenarioFile(what) && referenceIn(what, simulator) === undefined);

function subjectOf(
  what: string,
  flags: SeedFlags,
  simulator: Simulator,
  command: Command,
): Subject {
  const { seed, byReference, stores, duration } = flags;
  const isFile = !isScenario(what, simulator);
  // Only a scenario takes these flags, so with one of them `what` is a misspelt scenario.
  if (isFile && (seed ?? byReference ?? stores ?? duration) !== undefined) {
    command.error(`error: unknown scenario "${what}"; "npm run sim -- list --all" shows them`);
  }
  return {
    file: isFile ? what : undefined,
    scenario: formatReference(what, flags),
    seed: String(seed ?? 1),
    byReference: byReference === true,
  };
}
