/**
 * `rutile backup` against a scan with the client library, and `rutile restore` against loading the
 * same data by transactions into an equal cluster. The commands run as processes, as users run
 * them.
 */
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { whole } from "../runtime/cli/numbers.ts";
import { connectTxn, type TxnClient } from "../runtime/client/index.ts";
import type { ProbeReport } from "./churn/probe.ts";
import { cpuSeconds, quiet } from "./cluster/cpu.ts";
import { startCluster } from "./cluster/rutile.ts";
import { printTable } from "./measure.ts";
import type { Declare } from "./options.ts";

interface Options {
  readonly size: number;
  readonly value: number;
  readonly stores: number;
}

interface Outcome {
  readonly keys: number;
  readonly peakBytes?: number;
}

interface Row extends Outcome {
  readonly name: string;
  readonly seconds: number;
  /** Of the client and all nodes. */
  readonly cpu: number;
}

interface Session {
  readonly client: TxnClient;
  readonly command: (...args: string[]) => Promise<Outcome>;
  readonly measure: (name: string, keys: number, work: () => Promise<Outcome>) => Promise<void>;
  /** Waits for compactions, so that they do not slow the next measurement. */
  readonly settle: () => Promise<unknown>;
}

const CLI = fileURLToPath(new URL("../runtime/cli.js", import.meta.url));
const PROBE = new URL("churn/probe.js", import.meta.url).href;
const KEY_BYTES = 16;
const LOADERS = 8;
const TRANSACTION_KEYS = 256;
const PATIENT = { timeoutMs: 120_000 };

export const declare: Declare = (program) =>
  program
    .command("backup")
    .description("backup against a client scan, restore against loading by transactions")
    .option("--size <MB>", "keys and values", whole(1), 2000)
    .option("--value <bytes>", "size of each value", whole(1, 65_536), 1000)
    .option("--stores <n>", "stores of each cluster", whole(1, 9), 3)
    .action(run);

const keyOf = (i: number): string => `row/${String(i).padStart(KEY_BYTES - 4, "0")}`;

async function run(options: Options): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), "rutile-backup-"));
  process.on("exit", () => rmSync(root, { recursive: true, force: true, maxRetries: 10 }));
  const keys = Math.ceil((options.size * 1e6) / (KEY_BYTES + options.value));
  const quarter = Math.ceil(keys / 4);
  const [full, part] = [join(root, "full"), join(root, "quarter")];
  const source = await inCluster(root, options, async ({ client, command, measure, settle }) => {
    await measure("load by transactions", keys, () => load(client, keys, options.value));
    await settle();
    // This goes first, to warm up the stores for both of the compared readers.
    await measure("backup, a quarter", quarter, () =>
      command("backup", part, "--end", keyOf(quarter)),
    );
    await measure("client scan", keys, () => scan(client));
    await measure("backup", keys, () => command("backup", full));
  });
  const target = await inCluster(root, options, async ({ command, measure }) => {
    await measure("restore", keys, () => command("restore", full));
    await measure("restore, a quarter", quarter, () =>
      command("restore", part, "--add-prefix", "z"),
    );
  });
  report([...source, ...target], KEY_BYTES + options.value);
}

async function inCluster(
  root: string,
  { stores }: Options,
  body: (session: Session) => Promise<void>,
): Promise<Row[]> {
  const directory = join(root, "cluster");
  mkdirSync(directory);
  const cluster = await startCluster({ directory, pds: 1, stores });
  const { client, close } = connectTxn(cluster.endpoints);
  const nodes = [...cluster.pds, ...cluster.stores].map((node) => node.pid()!);
  const cpu = (): number => [process.pid, ...nodes].reduce((sum, pid) => sum + cpuSeconds(pid), 0);
  const rows: Row[] = [];
  try {
    await body({
      client,
      command: (...args) => runCommand(root, [...args, "--pd", cluster.endpoints]),
      settle: () => quiet(nodes, 300),
      async measure(name, keys, work) {
        const [startMs, startCpu] = [performance.now(), cpu()];
        const outcome = await work();
        if (outcome.keys !== keys) throw new Error(`${name}: ${outcome.keys} of ${keys} keys`);
        const seconds = (performance.now() - startMs) / 1000;
        rows.push({ ...outcome, name, seconds, cpu: cpu() - startCpu });
        console.error(`${name}: ${seconds.toFixed(1)} s`);
      },
    });
    return rows;
  } finally {
    close();
    await cluster.stop();
    rmSync(directory, { recursive: true });
  }
}

async function runCommand(root: string, args: readonly string[]): Promise<Outcome> {
  const argv = ["--import", PROBE, CLI, ...args, "--json", "--quiet"];
  const env = { ...process.env, RUTILE_PROBE: root };
  const running = promisify(execFile)(process.execPath, argv, { env });
  const { keys } = JSON.parse((await running).stdout) as Outcome;
  const probe = readFileSync(join(root, `${running.child.pid}.json`), "utf8");
  return { keys, peakBytes: (JSON.parse(probe) as ProbeReport).peakBytes };
}

/** In ascending order, which is the cheapest for the stores. Values do not compress. */
async function load(client: TxnClient, keys: number, valueBytes: number): Promise<Outcome> {
  let next = 0;
  const loader = async (): Promise<void> => {
    while (next < keys) {
      const first = next;
      const count = Math.min(TRANSACTION_KEYS, keys - first);
      next += count;
      const values = randomBytes(count * valueBytes);
      const transaction = await client.transaction(async (own) => {
        for (let i = 0; i < count; i++) {
          await own.put(keyOf(first + i), values.subarray(i * valueBytes, (i + 1) * valueBytes));
        }
        return own;
      }, PATIENT);
      await transaction.settled();
    }
  };
  await Promise.all(Array.from({ length: LOADERS }, loader));
  return { keys: next };
}

async function scan(client: TxnClient): Promise<Outcome> {
  let keys = 0;
  for await (const _ of (await client.snapshot()).scan(PATIENT)) keys += 1;
  return { keys };
}

function report(rows: readonly Row[], pairBytes: number): void {
  printTable(
    ["", "seconds", "MB/s", "CPU seconds", "peak memory of the command, MiB"],
    rows.map(({ name, keys, seconds, cpu, peakBytes }) => [
      name,
      ...[seconds, (keys * pairBytes) / 1e6 / seconds, cpu].map((value) => value.toFixed(1)),
      peakBytes === undefined ? "" : (peakBytes / 2 ** 20).toFixed(0),
    ]),
  );
  const secondsOf = (wanted: string): number => rows.find(({ name }) => name === wanted)!.seconds;
  const compare = (ours: string, peer: string): void =>
    console.log(
      `${ours}: ${(secondsOf(peer) / secondsOf(ours)).toFixed(2)} times the speed of a ${peer}`,
    );
  compare("backup", "client scan");
  compare("restore", "load by transactions");
}
