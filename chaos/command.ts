/** The command line of `rutile chaos`. The rest is loaded only when the command runs. */
import { type Command, Option } from "commander";
import { refuse, time, whole } from "../runtime/cli/numbers.ts";
import type { Seeds } from "../sim/frontends/campaign/plan.ts";
import { seeds } from "../simhost/cli/flags.ts";
import { FAULT_NAMES, GROUPS, type Kind, KINDS } from "./faults/kinds.ts";
import type { Options } from "./session.ts";

interface Flags extends Omit<Options, "program" | "seeds" | "kinds" | "timeoutMs"> {
  readonly seed?: number;
  readonly seeds?: Seeds;
  readonly faults?: readonly Kind[];
  readonly timeout?: number;
}

const DEFAULT_SEEDS: Seeds = { first: 1, last: 20 };
const GROUP_LINES = Object.entries(GROUPS).map(
  ([group, kinds]) => `  ${group.padEnd(14)} ${kinds.join(", ")}`,
);

const HELP = `
The program gets PD's address in RUTILE_PD and PD_ADDRS, and in place of {pd}.
Without a program, the cluster serves until Ctrl-C.
The status is 0 if all runs pass, 1 if the program or the check fails, and 2 if
a run could not be made.

--faults takes "none", or these groups and their kinds:
${GROUP_LINES.join("\n")}

Examples:
  rutile chaos --seeds 1..20 -- go test ./...
  rutile chaos --seed 7 --setup 'python load.py' --check 'python audit.py' -- python app.py {pd}`;

export function addChaos(parent: Command): void {
  const faults = new Option("--faults <names>", "groups or kinds, with commas (default: all)");
  const replay = new Option("--replay <file>", "apply the saved faults of a failed run");
  parent
    .command("chaos")
    .description("test a program that uses TiKV on real nodes, under seeded faults")
    .usage("[options] [-- program [arguments...]]")
    .argument("[program...]")
    .addOption(new Option("--seed <n>", "run one seed").argParser(whole(0)).conflicts("seeds"))
    .option("--seeds <a..b>", "run these seeds until one fails (default: 1..20)", seeds)
    .addOption(faults.choices([...FAULT_NAMES.keys()]).argParser(kindsOf))
    .option("--setup <command>", "a shell command that runs before the faults")
    .option("--check <command>", "a shell command that runs after them, when no lock is left")
    .option("--timeout <seconds>", "a command's time, not counting faults (default: 60)", time(1))
    .addOption(replay.conflicts(["seed", "seeds", "faults"]))
    .option("--shrink", "after a failure, rerun the program with fewer faults")
    .option("--repeats <n>", "how often a schedule is replayed (default: 3)", whole(1, 1000))
    .option("--out <file>", "where a schedule is saved (default: chaos-SEED.json)")
    .option("--verbose", "show the program's output, and each fault of every run")
    .passThroughOptions()
    // The choices of --faults serve completion. The text below lists them by group.
    .configureHelp({ optionDescription: ({ description }) => description })
    .addHelpText("after", HELP)
    .action(start);
}

function kindsOf(text: string, earlier: readonly Kind[] = []): readonly Kind[] {
  const expected = `a list of ${[...FAULT_NAMES.keys()].join(", ")}`;
  const named = text.split(",").flatMap((name) => FAULT_NAMES.get(name) ?? refuse(expected));
  return [...earlier, ...named];
}

async function start(program: readonly string[], flags: Flags, command: Command): Promise<void> {
  const { faults: kinds = KINDS, timeout = 60 } = flags;
  if (program[0] === "") command.error("error: the program's name is empty");
  const empty = (["setup", "check", "out"] as const).find((name) => flags[name]?.trim() === "");
  if (empty !== undefined) command.error(`error: --${empty} is empty`);
  const needsProgram = ["seeds", "replay", "shrink", "repeats", "out"].find((one) => one in flags);
  if (program.length === 0 && needsProgram !== undefined)
    command.error(`error: --${needsProgram} needs a program, as in: rutile chaos -- python app.py`);
  const seed = flags.seed ?? (kinds.length === 0 ? 1 : undefined);
  const chosen = flags.seeds ?? (seed === undefined ? DEFAULT_SEEDS : { first: seed, last: seed });
  const options = { ...flags, program, kinds, seeds: chosen, timeoutMs: timeout * 1000 };
  process.exitCode = await (await import("./session.ts")).runSession(options);
}
