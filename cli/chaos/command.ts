/** The command line of `rutile chaos`. The rest is loaded only when the command runs. */
import { type Command, Option } from "commander";
import { refuse, time, whole } from "../common/numbers.ts";
import type { Seeds } from "../../sim/frontends/campaign/plan.ts";
import { seeds } from "../sim/flags.ts";
import {
  ABSORBED,
  FAULT_NAMES,
  GROUPS,
  type Kind,
  KINDS,
  parseFaults,
} from "../../chaos/faults/kinds.ts";
import type { Options } from "../../chaos/session/options.ts";

interface Flags extends Omit<Options, "program" | "seeds" | "kinds" | "timeoutMs"> {
  readonly seed?: number;
  readonly seeds?: Seeds;
  readonly faults?: readonly Kind[];
  readonly timeout?: number;
}

const DEFAULT_SEEDS: Seeds = { first: 1, last: 20 };
const DEFAULT_TIMEOUT_SECONDS = 60;
/** Each job has up to seven nodes and a block of ports. */
const MAX_JOBS = 64;
const TEXT_FLAGS = ["setup", "check", "out", "config", "tidb"] as const;
/** The flags that mean nothing while the cluster only serves. */
const PROGRAM_FLAGS = {
  seeds: "--seeds",
  keepGoing: "--keep-going",
  jobs: "--jobs",
  replay: "--replay",
  shrink: "--shrink",
  repeats: "--repeats",
  out: "--out",
} as const;

const GROUP_LINES = Object.entries(GROUPS).map(
  ([group, kinds]) => `  ${group.padEnd(14)} ${kinds.join(", ")}`,
);

const HELP = `
The program gets PD's address in RUTILE_PD and PD_ADDRS, and in place of {pd}.
With --tidb it gets TiDB's in RUTILE_TIDB and in place of {tidb}, and the port
alone in MYSQL_TCP_PORT and {tidb-port}. The user is root, and the database test.
Without a program, the cluster serves until Ctrl-C.
The status is 0 if all runs pass, 1 if the program or the check fails, and 2 if
a run could not be made, no request arrived, or no fault acted.

--faults takes "all", "none", or these groups and their kinds:
${GROUP_LINES.join("\n")}
For tests that expect no error, "absorbed" has the kinds that clients hide:
  ${ABSORBED.join(", ")}
A minus leaves a group or a kind out, as in: --faults all,-busy

Examples:
  rutile chaos --faults absorbed --keep-going --pd-port 2379 -- go test ./...
  rutile chaos --jobs 4 --env 'STORE=tikv://{pd}' -- npm test
  rutile chaos --tidb ./tidb-server --env 'DATABASE_URL=mysql://root@{tidb}/test' -- npm test
  rutile chaos --seed 7 --setup 'python load.py' --check 'python audit.py' -- python app.py {pd}`;

export function addChaos(parent: Command): void {
  const faults = new Option("--faults <names>", "groups or kinds, with commas (default: all)");
  const replay = new Option("--replay <file>", "apply the saved faults of a failed run");
  parent
    .command("chaos")
    .description("test a program that uses TiKV or MySQL on real nodes, under seeded faults")
    .usage("[options] [-- program [arguments...]]")
    .argument("[program...]")
    .addOption(new Option("--seed <n>", "run one seed").argParser(whole(0)).conflicts("seeds"))
    .option("--seeds <a..b>", "run these seeds until one fails (default: 1..20)", seeds)
    .addOption(faults.choices([...FAULT_NAMES.keys()]).argParser(kindsOf))
    .option("--keep-going", "run all seeds, and group them by the tests that fail")
    .option("--jobs <n>", "run so many seeds at once (default: 1)", whole(1, MAX_JOBS))
    .option("--env <name=value>", "set a variable, in which {pd} is PD's address", assignmentsOf)
    .option("--pd-port <port>", "give PD this port on 127.0.0.1", whole(1, 65535))
    .option("--tidb <path>", "also run this tidb-server, for a program that uses MySQL")
    .option("--tidb-port <port>", "give TiDB this port on 127.0.0.1", whole(1, 65535))
    .option("--config <file>", "a TOML file with TiKV's keys, for the stores")
    .option("--keyspace <names>", "use API version 2, and create these keyspaces", namesOf)
    .option("--setup <command>", "a shell command that runs before the faults")
    .option("--check <command>", "a shell command that runs after them, when no lock is left")
    .option("--timeout <seconds>", "a command's time, not counting faults (default: 60)", time(1))
    .addOption(replay.conflicts(["seed", "seeds", "faults", "keepGoing", "jobs"]))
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

async function start(program: readonly string[], flags: Flags, command: Command): Promise<void> {
  const problem = usageProblem(program, flags);
  if (problem !== undefined) command.error(`error: ${problem}`);
  const { faults: kinds = KINDS, timeout = DEFAULT_TIMEOUT_SECONDS } = flags;
  const seed = flags.seed ?? (kinds.length === 0 ? 1 : undefined);
  const chosen = flags.seeds ?? (seed === undefined ? DEFAULT_SEEDS : { first: seed, last: seed });
  const options = { ...flags, program, kinds, seeds: chosen, timeoutMs: timeout * 1000 };
  process.exitCode = await (await import("../../chaos/session/session.ts")).runSession(options);
}

function usageProblem(program: readonly string[], flags: Flags): string | undefined {
  if (program[0] === "") return "the program's name is empty";
  const empty = TEXT_FLAGS.find((name) => flags[name]?.trim() === "");
  if (empty !== undefined) return `--${empty} is empty`;
  const [, flag] = Object.entries(PROGRAM_FLAGS).find(([name]) => name in flags) ?? [];
  if (program.length === 0 && flag !== undefined)
    return `${flag} needs a program, as in: rutile chaos -- python app.py`;
  const fixed = flags.pdPort !== undefined ? "pd" : flags.tidbPort && "tidb";
  if ((flags.jobs ?? 1) > 1 && fixed !== undefined)
    return `--jobs cannot be used with --${fixed}-port, because each run needs a port of its own. Leave out --jobs, or pass the address with --env NAME={${fixed}}`;
  return tidbProblem(flags);
}

function tidbProblem({ tidb, tidbPort, pdPort, env = [] }: Flags): string | undefined {
  if (tidbPort !== undefined && tidbPort === pdPort) return "--tidb-port and --pd-port must differ";
  if (tidb !== undefined) return undefined;
  // In a command, the same text may be a variable of a shell or a script.
  const placeholder = /(?<!\$)\{tidb(?:-port)?\}/.exec(env.join(" "));
  const user = tidbPort === undefined ? placeholder?.[0] : "--tidb-port";
  return user && `${user} needs --tidb, with the path of tidb-server`;
}

function kindsOf(text: string, earlier: readonly Kind[] | undefined): readonly Kind[] {
  const selection = parseFaults(text, earlier);
  if (!selection.ok) return refuse(`a list of ${[...FAULT_NAMES.keys()].join(", ")}`);
  // A run without faults must be asked for by name, because it passes without a request.
  if (selection.kinds.length === 0 && text.split(",").some((name) => name !== "none"))
    return refuse('a list that leaves at least one kind, or "none"');
  return selection.kinds;
}

const assignmentsOf = (text: string, earlier: readonly string[] = []): readonly string[] =>
  /^[^=\s]+=/.test(text) ? [...earlier, text] : refuse("NAME=VALUE, like STORE=tikv://{pd}");

const namesOf = (text: string, earlier: readonly string[] = []): readonly string[] => [
  ...earlier,
  ...text.split(","),
];
