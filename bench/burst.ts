/** What a burst of gets costs the client. The client libraries of all builds use one cluster. */
import { spawn } from "node:child_process";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { Command } from "commander";
import { encodeKey } from "../engine/mvcc/keys.ts";
import { whole } from "../runtime/cli/numbers.ts";
import { type Job, keyOf, type Result } from "./burst/job.ts";
import { startCluster } from "./cluster/rutile.ts";
import { splitBatch } from "./cluster/split.ts";
import { printTable } from "./measure.ts";
import { againstOption, buildsOf, type Declare } from "./options.ts";
import { scratchDirectory } from "./txn/scratch.ts";

interface Options {
  readonly calls: number;
  readonly regions: number;
  readonly rounds: number;
  readonly against?: string;
  readonly directory: string;
}

const CLIENT = fileURLToPath(new URL("burst/client.js", import.meta.url));
/** A container with a tenth of a core runs and waits for these times. */
const [RUN_MS, STOP_MS] = [10, 90];

export const declare: Declare = (program) =>
  program
    .command("burst")
    .description("concurrent gets of a new, a warm and a throttled client")
    .option("--calls <n>", "gets of a burst", whole(1), 10_000)
    .option("--regions <n>", "regions over which the keys are spread evenly", whole(1), 1)
    .option("--rounds <n>", "bursts of a new and of a warm client", whole(1), 3)
    .addOption(againstOption())
    .option("--directory <dir>", "where servers keep their data while they run", "rutile-data")
    .action(run);

async function run(
  { calls, regions, rounds, ...options }: Options,
  command: Command,
): Promise<void> {
  const builds = buildsOf(options.against, command);
  const directory = scratchDirectory(options.directory, "bench-burst-").path;
  const cluster = await startCluster({ directory, pds: 1, stores: 1 });
  try {
    const borders = Array.from({ length: regions - 1 }, (_, i) =>
      encodeKey(keyOf((i + 1) / regions)),
    );
    if (regions > 1) await splitBatch(cluster, borders);
    const rows: string[][] = [];
    for (const [name, cli] of builds) {
      const job = {
        library: join(dirname(cli), "client/index.js"),
        endpoints: cluster.endpoints,
        calls,
        rounds,
      };
      const { coldMs, warmMs, failed } = await runClient({ ...job, isThrottled: false });
      const throttled = await runClient({ ...job, isThrottled: true });
      rows.push([
        name,
        coldMs.toFixed(0),
        warmMs.toFixed(0),
        (coldMs / warmMs).toFixed(2),
        String(failed),
        String(throttled.failed),
      ]);
    }
    printTable(
      [
        "client",
        "new, CPU ms",
        "warm, CPU ms",
        "ratio",
        "failed",
        "failed if throttled and cut off",
      ],
      rows,
    );
  } finally {
    await cluster.stop();
  }
}

async function runClient(job: Job): Promise<Result> {
  const child = spawn(process.execPath, [CLIENT, JSON.stringify(job)], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const output = text(child.stdout);
  while (job.isThrottled && child.kill("SIGSTOP")) {
    await sleep(STOP_MS);
    child.kill("SIGCONT");
    await sleep(RUN_MS);
  }
  return JSON.parse(await output) as Result;
}
