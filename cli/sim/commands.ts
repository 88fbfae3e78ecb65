/** Parses the `sim` command line. The commands are implemented in `sim/frontends/`. */
import { type Command, Option } from "commander";
import { type Host, runMerge, runWeb } from "../../sim/frontends/commands.ts";
import type { Scenario } from "../../sim/runs/scenario.ts";
import { commandLine, statusOf } from "../common/command-line.ts";
import { whole } from "../common/numbers.ts";
import { addRuns } from "./runs.ts";
import { addSchedules } from "./schedules.ts";
import { supportedOptions } from "../../sim/runs/supported-options.ts";
import { FOR_USERS } from "../../scenarios/index.ts";

/** Dependencies of the commands. */
export interface Simulator {
  readonly scenarios: readonly Scenario[];
  readonly host: Host;
  /** Sets the exit status. */
  readonly end: (status: number) => void;
}

/** Returns the exit status: 0 if all passed, 1 for a violation, 2 for a usage error. */
export async function main(
  argv: readonly string[],
  scenarios: readonly Scenario[],
  host: Host,
): Promise<number> {
  let status = 0;
  const simulator = { scenarios, host, end: (ended: number) => void (status = ended) };
  const program = commandLine("npm run sim --", host);
  addCommands(program, simulator);
  const wrong = await statusOf(program.parseAsync(argv, { from: "user" }));
  return wrong === 0 ? status : wrong;
}

export function addCommands(program: Command, simulator: Simulator): void {
  for (const add of [addRuns, addList, addSchedules, addMerge, addWeb]) add(program, simulator);
}

function addList(program: Command, { scenarios, host }: Simulator): void {
  program
    .command("list")
    .description("print the scenarios to begin with")
    .option("--all", "also print those that test the engine's own mechanisms")
    .option("--options", "print the options that each supports instead")
    .action(({ all, options }: { readonly all?: true; readonly options?: true }) => {
      const first = FOR_USERS.flatMap((name) => scenarios.filter((one) => one.name === name));
      const others = scenarios.filter((one) => !first.includes(one));
      for (const one of all ? [...first, ...others] : first)
        host.write(`${one.name.padEnd(22)} ${options ? optionsText(one) : one.summary}\n`);
      if (all) return;
      host.write(
        `\n"npm run sim -- list --all" adds ${others.length} scenarios that test the engine's own mechanisms.\n` +
          "To rehearse your own deployment, begin with examples/zone-loss in Rutile's package.\n",
      );
    });
}

function optionsText(scenario: Scenario): string {
  const { stores, duration, debugger: canDebug } = supportedOptions(scenario);
  const texts = [
    stores && `--stores ${stores.join(" to ")}`,
    duration && "--duration",
    canDebug && "debug",
  ];
  return texts.filter(Boolean).join(", ") || "none";
}

function addMerge(program: Command, { host, end }: Simulator): void {
  program
    .command("merge")
    .description("write one report of the campaigns of several machines")
    .argument("<directories...>", "where the campaigns are")
    .option("--out <directory>", "where the report goes", "merged")
    .action(
      (directories: readonly string[], { out }: { readonly out: string }, command: Command) => {
        const again = directories.find((one, at) => directories.indexOf(one) < at);
        if (again !== undefined) command.error(`error: ${again} is named twice`);
        end(runMerge({ directories, out }, host));
      },
    );
}

function addWeb(program: Command, { host, end }: Simulator): void {
  program
    .command("web")
    .description("serve a page in which you drive a cluster by hand")
    .option("--port <n>", "0 picks a free port", whole(0, 65_535), 8765)
    .addOption(new Option("--out <file>", "write the page instead").conflicts("port"))
    .action(async (flags: { readonly port: number; readonly out?: string }) =>
      end(await runWeb(flags, host)),
    );
}
