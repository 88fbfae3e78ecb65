/**
 * go-ycsb's workloads A to F, with its TiKV driver on Rutile and its etcd driver on etcd. Each
 * system is loaded once in a round, and then runs the workloads in turn.
 */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { Command } from "commander";
import { Key } from "../engine/base/bytes.ts";
import { time, whole } from "../runtime/cli/numbers.ts";
import { familyCpuSeconds, quiet } from "./cluster/cpu.ts";
import { etcdVersion } from "./cluster/etcd.ts";
import { etcd, rutile, type System } from "./cluster/systems.ts";
import { buildGo } from "./go.ts";
import { median, printTable } from "./measure.ts";
import { type Declare, listOption, regionsOption } from "./options.ts";

const DRIVER = "bench/ycsb/driver";
const SYSTEMS = ["etcd", "rutile"];
const REST_SECONDS = 90;
/** Keys end in a hash below 2^63, which is padded so that regions can be of equal size. */
const HASH_DIGITS = 19;

interface Options {
  readonly only: readonly string[];
  readonly workloads: readonly string[];
  readonly records: number;
  readonly regions: number;
  readonly threads: number;
  readonly seconds: number;
  readonly warmup: number;
  readonly rounds: number;
  readonly directory: string;
  readonly etcd: string;
}

/** What the driver prints, and the CPU seconds of all servers in its window. */
interface Report {
  readonly ops: number;
  readonly errors: number;
  readonly lastError?: string;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly cpu: number;
}

type Sample = Report & { readonly system: string; readonly workload: string };

/** The driver's binary, and the folder of go-ycsb's workload files. */
interface Ycsb {
  readonly binary: string;
  readonly workloads: string;
}

export const declare: Declare = (program) =>
  program
    .command("ycsb")
    .description("go-ycsb's workloads A to F against a three-member etcd (needs go, etcd)")
    .addOption(listOption("--only", SYSTEMS))
    .addOption(listOption("--workloads", ["a", "b", "c", "d", "e", "f"]))
    .option("--records <n>", "records of 1 KB", whole(1024), 100_000)
    .addOption(regionsOption(1))
    .option("--threads <n>", "callers", whole(1, 1024), 256)
    .option("--seconds <n>", "length of a window", time(1), 10)
    .option("--warmup <n>", "seconds of load before each window", time(1), 10)
    .option("--rounds <n>", "rounds that count", whole(1), 3)
    .option("--directory <dir>", "where servers keep their data while they run", "rutile-data")
    .option("--etcd <path>", "the etcd binary", "etcd")
    .action(run);

async function run(options: Options, command: Command): Promise<void> {
  if (options.only.includes("etcd") && (await etcdVersion(options.etcd)) === undefined)
    command.error(`error: "${options.etcd} --version" does not print an etcd version`);
  const ycsb = (await build()) ?? command.error("error: there is no go to build go-ycsb with");
  mkdirSync(options.directory, { recursive: true });
  const samples: Sample[] = [];
  for (let round = 1; round <= options.rounds; round++) {
    for (const name of options.only) {
      const directory = mkdtempSync(resolve(options.directory, "bench-ycsb-"));
      process.on("exit", () => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }));
      const system = await (name === "etcd"
        ? etcd(options.etcd, directory)
        : rutile(directory, bordersOf(options.regions), undefined));
      try {
        for (const workload of ["load", ...options.workloads]) {
          await quiet(system.servers(), REST_SECONDS);
          const report = await drive(ycsb, system, workload, options);
          console.log(`round ${round} ${name} ${workload}: ${JSON.stringify(report)}`);
          if (workload !== "load") samples.push({ ...report, system: name, workload });
          else if (report.errors > 0) throw new Error(`the load failed: ${report.lastError}`);
        }
      } finally {
        await system.stop();
        rmSync(directory, { recursive: true });
      }
    }
  }
  print(samples, options);
}

async function build(): Promise<Ycsb | undefined> {
  const binary = await buildGo(DRIVER);
  if (binary === undefined) return undefined;
  const cwd = fileURLToPath(new URL(`../../${DRIVER}`, import.meta.url));
  const args = ["list", "-m", "-f", "{{.Dir}}", "github.com/pingcap/go-ycsb"];
  const { stdout } = await promisify(execFile)("go", args, { cwd });
  return { binary, workloads: join(stdout.trim(), "workloads") };
}

const bordersOf = (regions: number): Key[] =>
  Array.from({ length: regions - 1 }, (_, i) => {
    const hash = (BigInt(i + 1) << 63n) / BigInt(regions);
    return Key(`usertable:user${String(hash).padStart(HASH_DIGITS, "0")}`);
  });

async function drive(
  { binary, workloads }: Ycsb,
  system: System,
  workload: string,
  options: Options,
): Promise<Report> {
  const target = await system.target();
  const isEtcd = target.system === "etcd";
  const properties = {
    [isEtcd ? "etcd.endpoints" : "tikv.pd"]: target.endpoints,
    // The default of 128 connections to each store would leave nothing to batch.
    "tikv.conncount": 8,
    dotransactions: workload !== "load",
    recordcount: options.records,
    operationcount: 2 ** 31 - 1,
    threadcount: options.threads,
    zeropadding: HASH_DIGITS,
    // The etcd driver replaces a record by the updated fields, which would shrink its data.
    writeallfields: true,
    warmup: `${options.warmup}s`,
    window: `${options.seconds}s`,
  };
  const file = join(workloads, `workload${workload === "load" ? "a" : workload}`);
  const overrides = Object.entries(properties).map((pair) => pair.join("="));
  const child = spawn(binary, [isEtcd ? "etcd" : "tikv", file, ...overrides], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const ended = once(child, "close");
  const pids = Object.values(system.cpu()).flat();
  const cpu = (): number => pids.reduce((sum, pid) => sum + familyCpuSeconds(pid), 0);
  let startCpu = cpu();
  let report: Report | undefined;
  // TiKV's client logs to the same stream.
  for await (const line of createInterface(child.stdout)) {
    if (line === "measuring") startCpu = cpu();
    if (line.startsWith('{"ops"'))
      report = { ...(JSON.parse(line) as Report), cpu: Number((cpu() - startCpu).toFixed(2)) };
  }
  await ended;
  if (report === undefined) throw new Error(`go-ycsb ended without a result of ${workload}`);
  return report;
}

function print(samples: readonly Sample[], { workloads, only, seconds }: Options): void {
  console.log("\nmedians of the rounds; CPU is that of all servers, PD included");
  const rows = workloads.flatMap((workload) => {
    const of = (system: string): Sample[] =>
      samples.filter((one) => one.system === system && one.workload === workload);
    const cpuUs = (system: string): number =>
      median(of(system).map(({ cpu, ops }) => (1e6 * cpu) / ops));
    return only.map((system) => [
      `${workload.toUpperCase()}, ${system}`,
      median(of(system).map(({ ops }) => ops / seconds)).toFixed(0),
      median(of(system).map(({ p50Us }) => p50Us / 1000)).toFixed(2),
      median(of(system).map(({ p99Us }) => p99Us / 1000)).toFixed(2),
      String(of(system).reduce((sum, { errors }) => sum + errors, 0)),
      cpuUs(system).toFixed(0),
      system === "rutile" && only.includes("etcd")
        ? (cpuUs("etcd") / cpuUs(system)).toFixed(2)
        : "",
    ]);
  });
  printTable(["", "ops/s", "p50 ms", "p99 ms", "errors", "CPU us/op", "etcd's CPU / ours"], rows);
}
