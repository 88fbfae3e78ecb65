/** The same work on Rutile and on TiKV, through client-go and TiDB. */
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, resolve } from "node:path";
import type { Command } from "commander";
import { refuse, whole } from "../cli/common/numbers.ts";
import { againstOption, checkoutOf, type Declare, listOption } from "./options.ts";
import { cliIn, CURRENT_CLI } from "./released.ts";
import { Results } from "./tikv/report.ts";
import { LARGE_SITE, SITES } from "./tikv/sites.ts";
import type { System } from "./tikv/systems.ts";
import { type Plan, runSite } from "./tikv/turns.ts";

interface Options extends Plan {
  readonly sites: readonly string[];
  readonly against: string | false;
  readonly tikv: boolean;
}

const ALL_SITES = Object.keys(SITES);

const existing = (path: string): string => (existsSync(path) ? resolve(path) : refuse("a file"));
const positive = (text: string): number => (Number(text) > 0 ? Number(text) : refuse("above 0"));

function pattern(text: string): RegExp {
  try {
    return new RegExp(text);
  } catch {
    return refuse("a regular expression");
  }
}

export const declare: Declare = (program) =>
  program
    .command("tikv")
    .description("raw calls, transactions, SQL and faults beside TiKV and the last release (Linux)")
    .addOption(
      listOption("--sites", ALL_SITES).default(
        ALL_SITES.filter((name) => name !== LARGE_SITE),
        `all but ${LARGE_SITE}`,
      ),
    )
    .option("--steps <pattern>", "only the steps whose title matches, and the loads", pattern, /./)
    .option("--rounds <n>", "turns at each step, of which the median counts", whole(1), 3)
    .option("--seconds <n>", "length of a turn at a repeated step", whole(1), 3)
    .option("--warm-up <n>", "seconds before the first such turn", whole(1), 5)
    .option("--scale <factor>", "multiplies the number of rows", positive, 1)
    .option("--values <file>", "its lines replace the records of the sites without SQL", existing)
    .addOption(againstOption())
    .option("--no-against", "measure no other build")
    .option("--no-tikv", "leave out TiKV, which TIKV_SERVER and PD_SERVER otherwise name")
    .option("--directory <dir>", "where the databases are while it runs", tmpdir())
    .action(run);

async function run(options: Options, command: Command): Promise<void> {
  const programOf = (variable: string): string =>
    existsSync(process.env[variable] ?? "")
      ? process.env[variable]!
      : command.error(`error: set ${variable} to the path of that program, or pass --no-tikv`);
  const tikv = options.tikv && { store: programOf("TIKV_SERVER"), pd: programOf("PD_SERVER") };
  for (const name of options.sites) {
    const lacking = await SITES[name]!.workload.lacks();
    if (lacking !== undefined)
      command.error(`error: the site ${name} needs ${lacking}; --sites selects others`);
  }
  const systems: System[] = [{ name: "Rutile", program: CURRENT_CLI }];
  const { against } = options;
  if (against)
    systems.push({ name: basename(against), program: cliIn(checkoutOf(against, command)) });
  if (tikv) systems.push({ name: "TiKV", program: tikv });
  const results = new Results(systems.map(({ name }) => name));
  // An interrupted run prints what it has.
  process.on("exit", () => console.log(`${results.text()}\n`));
  for (const name of options.sites) {
    await runSite(name, systems, options, results).catch((error: unknown) => {
      console.error(`${name} FAILED, and its further steps are left out:`, error);
      process.exitCode = 1;
    });
  }
}
