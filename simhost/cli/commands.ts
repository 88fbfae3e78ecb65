/**
 * The commands of `sim`, as one types them. What they do stands in `sim/cli` and `sim/campaign`,
 * which know of no command line.
 */
import { type Command, Option } from "commander";
import { type Host, runMerge, runWeb } from "../../sim/cli.ts";
import type { Scenario } from "../../sim/scenario.ts";
import { commandLine, statusOf } from "../../runtime/cli/command-line.ts";
import { whole } from "../../runtime/cli/numbers.ts";
import { addRuns } from "./runs.ts";
import { addSchedules } from "./schedules.ts";

/** What commands work with. */
export interface Simulator {
  readonly scenarios: readonly Scenario[];
  readonly host: Host;
  /** Tells the exit status that a command has come to. */
  readonly end: (status: number) => void;
}

/**
 * Runs the command; gives its exit status: 0 where everything passed, 1 where a check was
 * violated, 2 where the command line is wrong.
 */
export async function main(
  argv: readonly string[],
  scenarios: readonly Scenario[],
  host: Host,
): Promise<number> {
  let status = 0;
  const simulator = { scenarios, host, end: (ended: number) => void (status = ended) };
  const program = commandLine("npm run sim --", host);
  for (const add of [addRuns, addList, addSchedules, addMerge, addWeb]) add(program, simulator);
  const wrong = await statusOf(program.parseAsync(argv, { from: "user" }));
  return wrong === 0 ? status : wrong;
}

function addList(program: Command, { scenarios, host }: Simulator): void {
  program
    .command("list")
    .description("print what each scenario does")
    .action(() => {
      for (const { name, summary } of scenarios) host.write(`${name.padEnd(22)} ${summary}\n`);
    });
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
