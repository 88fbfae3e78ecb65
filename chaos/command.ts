/** The command line of `rutile chaos`. The rest is loaded only when the command runs. */
import { type Command, Option } from "commander";
import { refuse, time, whole } from "../runtime/cli/numbers.ts";
import type { Seeds } from "../sim/frontends/campaign/plan.ts";
import { seeds } from "../simhost/cli/flags.ts";
import { FAULT_NAMES, GROUP_LINES, type Kind, KINDS } from "./faults/kinds.ts";

interface Flags {
  readonly seed?: number;
  readonly seeds?: Seeds;
  readonly faults?: readonly Kind[];
  readonly setup?: string;
  readonly check?: string;
  readonly timeout: number;
  readonly replay?: string;
  readonly shrink?: true;
  readonly repeats?: number;
  readonly out?: string;
  readonly verbose?: true;
}

const DEFAULT_SEEDS: Seeds = { first: 1, last: 20 };

const HELP = `
The program gets PD's address in RUTILE_PD and PD_ADDRS, and in place of {pd}.
Without a program, the cluster serves until Ctrl-C.
The status is 0 if all runs pass, 1 if the program or the check fails, and 2 if
a run could not be made.

Groups of faults, and their kinds:
${GROUP_LINES.join("\n")}

Examples:
  rutile chaos --seeds 1..20 -- go test ./...
  rutile chaos --seed 7 --setup 'python load.py' --check 'python audit.py' -- python app.py {pd}`;

export function addChaos(parent: Command): void {
  const faults = new Option(
    "--faults <names>",
    "groups or kinds with commas, or none (default: all)",
  )
    .choices([...FAULT_NAMES.keys()])
    .argParser(kindsOf);
  parent
    .command("chaos")
    .description("test a program that uses TiKV on real nodes, under seeded faults")
    .usage("[options] [-- program [arguments...]]")
    .argument("[program...]")
    .addOption(new Option("--seed <n>", "run one seed").argParser(whole(0)).conflicts("seeds"))
    .option("--seeds <a..b>", "run these seeds until one fails (default: 1..20)", seeds)
    .addOption(faults)
    .option("--setup <command>", "a shell command that runs before the faults")
    .option("--check <command>", "a shell command that runs after them, when no lock is left")
    .option(
      "--timeout <seconds>",
      "end a command after this time, not counting faults",
      time(1),
      60,
    )
    .addOption(
      new Option("--replay <file>", "apply the saved faults of a failed run").conflicts([
        "seed",
        "seeds",
        "faults",
      ]),
    )
    .option("--shrink", "after a failure, rerun the program with fewer faults")
    .option("--repeats <n>", "how often a schedule is replayed (default: 3)", whole(1, 1000))
    .option("--out <file>", "where a schedule is saved (default: chaos-SEED.json)")
    .option("--verbose", "show the program's output, and each fault of every run")
    .passThroughOptions()
    .configureHelp({
      optionDescription: ({ description, defaultValue }) =>
        description + (defaultValue === undefined ? "" : ` (default: ${String(defaultValue)})`),
    })
    .addHelpText("after", HELP)
    .action(start);
}

function kindsOf(text: string, earlier: readonly Kind[] = []): readonly Kind[] {
  const named = text
    .split(",")
    .flatMap(
      (name) => FAULT_NAMES.get(name) ?? refuse(`a list of ${[...FAULT_NAMES.keys()].join(", ")}`),
    );
  return [...earlier, ...named];
}

async function start(program: readonly string[], flags: Flags, command: Command): Promise<void> {
  const { seed, faults: kinds = KINDS, setup, check, replay, repeats, out } = flags;
  if (program[0] === "") command.error("error: the program's name is empty");
  const needsProgram = (["seeds", "replay", "shrink"] as const).find((name) => name in flags);
  if (program.length === 0 && needsProgram !== undefined)
    command.error(`error: --${needsProgram} needs a program, as in: rutile chaos -- python app.py`);
  const single = seed ?? (kinds.length === 0 ? 1 : undefined);
  const { runSession } = await import("./session.ts");
  process.exitCode = await runSession({
    program,
    setup,
    check,
    timeoutMs: flags.timeout * 1000,
    seeds: flags.seeds ?? (single === undefined ? DEFAULT_SEEDS : { first: single, last: single }),
    kinds,
    replay,
    shrink: flags.shrink === true,
    repeats,
    out,
    verbose: flags.verbose === true,
  });
}
