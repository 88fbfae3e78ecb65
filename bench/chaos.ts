/**
 * `rutile chaos` against the playground: the start of a cluster, and a program's time on it. With
 * `--suite`, the default seeds of a short test suite against as many runs without faults.
 */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { join, resolve as resolvePath } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { whole } from "../cli/common/numbers.ts";
import { connectTxn } from "../client/index.ts";
import { freePortRange } from "./cluster/ports.ts";
import { median, printTable } from "./measure.ts";
import type { Declare } from "./options.ts";
import { CURRENT_CLI } from "./released.ts";
import { scratchDirectory } from "./txn/scratch.ts";

interface Options {
  readonly rounds: number;
  readonly transactions: number;
  readonly directory: string;
  readonly suite?: true;
}

const exec = promisify(execFile);
const SUITE = fileURLToPath(new URL("chaos-suite.js", import.meta.url));
const PLAYGROUND_PORTS = 8;
const CALLERS = [1, 16];
const STARTS: Readonly<Record<string, readonly string[]>> = {
  "chaos --faults none": ["--faults=none"],
  "chaos, 1 store with its relay": ["--seed=1"],
  "chaos, 4 stores": ["--seed=5"],
  "chaos, 4 stores and 3 members": ["--seed=10"],
};

export const declare: Declare = (program) =>
  program
    .command("chaos")
    .description("the start of `rutile chaos`, and a program's time on it, against the playground")
    .option("--rounds <n>", "the table has the medians", whole(1), 5)
    .option("--transactions <n>", "of the program, for each number of callers", whole(1), 2000)
    .option("--directory <dir>", "where servers keep their data while they run", "rutile-data")
    .option("--suite", "time the 20 default seeds of a suite of 1.5 s instead, once")
    .action((options: Options) => (options.suite ? runSuite(options) : run(options)));

async function runSuite({ directory }: Options): Promise<void> {
  const scratch = scratchDirectory(directory, "bench-chaos-");
  const times = new Map<string, number>();
  try {
    const where = { env: { ...process.env, TMPDIR: resolvePath(scratch.path) }, cwd: scratch.path };
    for (const faults of ["none", "absorbed", "all"]) {
      const flags = ["chaos", `--faults=${faults}`, "--seeds=1..20", "--jobs=4"];
      const args = [CURRENT_CLI, ...flags, "--", process.execPath, SUITE];
      times.set(faults, await timed(() => exec(process.execPath, args, where)));
    }
  } finally {
    scratch.remove();
  }
  const ratioOf = (ms: number): string => (ms / times.get("none")!).toFixed(2);
  const rows = [...times].map(([faults, ms]) => [faults, (ms / 1000).toFixed(1), ratioOf(ms)]);
  printTable(["--faults", "s", "against none"], rows);
}

async function run({ rounds, transactions, directory }: Options): Promise<void> {
  const samples = new Map<string, number[]>();
  const add = (name: string, ms: number): unknown => samples.getOrInsert(name, []).push(ms);
  for (let round = 0; round < rounds; round++) {
    const scratch = scratchDirectory(directory, "bench-chaos-");
    // Both keep their data on the same disk.
    const env = { ...process.env, TMPDIR: scratch.path };
    const playground = async (name: string): Promise<readonly string[]> => [
      "playground",
      `--data-dir=${join(scratch.path, name)}`,
      `--port-base=${await freePortRange(PLAYGROUND_PORTS)}`,
    ];
    const timeOf = (args: readonly string[]): Promise<number> =>
      timed(() => exec(process.execPath, [CURRENT_CLI, ...args], { env }).catch(allowUntested));
    try {
      add("start: playground --once", await timeOf([...(await playground("once")), "--once"]));
      for (const [name, flags] of Object.entries(STARTS))
        add(`start: ${name}`, await timeOf(["chaos", ...flags, "--", "true"]));
      const servers = {
        playground: await playground("serving"),
        chaos: ["chaos", "--faults=none"],
      };
      for (const [name, args] of Object.entries(servers)) {
        const times = await whileServing(args, env, transactions);
        for (const [i, ms] of times.entries()) add(`${CALLERS[i]} at a time: ${name}`, ms);
      }
    } finally {
      scratch.remove();
    }
  }
  const rows = [...samples].map(([name, all]) => {
    const peer = [...samples].find(([other]) => other.startsWith(`${name.split(":")[0]}: play`))!;
    return [name, median(all).toFixed(0), (median(all) / median(peer[1])).toFixed(2)];
  });
  printTable(["", "ms", "against the playground"], rows);
}

/** The program `true` sends no request, so the command ends with status 2. */
function allowUntested(error: Error & { readonly stdout: string }): void {
  if (!error.stdout.includes("NOT TESTED")) throw error;
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

/** The time of the transactions for each number of callers. */
async function whileServing(
  args: readonly string[],
  env: NodeJS.ProcessEnv,
  transactions: number,
): Promise<readonly number[]> {
  const child = spawn(process.execPath, [CURRENT_CLI, ...args], {
    env,
    stdio: ["ignore", "pipe", "inherit"],
  });
  const closed = once(child, "close");
  try {
    const pd = await new Promise<string>((resolve, reject) => {
      child.stdout.setEncoding("utf8").on("data", (text: string) => {
        const address = /Serving.* at (127\.0\.0\.1:\d+)/.exec(text)?.[1];
        if (address !== undefined) resolve(address);
      });
      void closed.then(() => reject(new Error(`${args[0]} has ended before it served`)));
    });
    const { client, close } = connectTxn(pd);
    const increment = (key: string): Promise<unknown> =>
      client.transaction(async (txn) =>
        txn.put(key, Uint8Array.of(((await txn.get(key))?.[0] ?? 0) + 1)),
      );
    const times: number[] = [];
    await increment("first");
    for (const callers of CALLERS) {
      const caller = async (_: unknown, id: number): Promise<void> => {
        for (let i = id; i < transactions; i += callers) await increment(`counter/${id}`);
      };
      times.push(await timed(() => Promise.all(Array.from({ length: callers }, caller))));
    }
    close();
    return times;
  } finally {
    child.kill("SIGINT");
    await closed;
  }
}
