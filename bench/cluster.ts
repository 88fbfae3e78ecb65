/**
 * Three Rutile stores and a placement driver against three members of etcd, under
 * one load generator on one machine. Rounds alternate between the systems, so that all see the
 * machine's good and bad minutes; the figure that counts is operations per second of CPU that all
 * servers took together.
 *
 * Gets are measured after a restart with every key present: etcd 3.4 answers gets more slowly after
 * a burst of puts until it is restarted, and a peer is measured at its best.
 *
 * A window begins when the servers have finished what came of filling or starting them; what a
 * load makes them do later counts for the loads that follow.
 *
 * With `--memory MB` each store of ours keeps to a budget (etcd has none to set); with
 * `--spill MB` there are eight times as many data as that. What each process held at most, on
 * either side of the restart, and what lies on its disk in the end is told beside the figures.
 */
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { type Command, Option } from "commander";
import { time, whole } from "../cli/common/numbers.ts";
import { quiet } from "./cluster/cpu.ts";
import { etcdVersion } from "./cluster/etcd.ts";
import { bordersOf, measure, preload, SHAPES } from "./cluster/loadgen.ts";
import type { KeySpace, RawLoad, Report } from "./cluster/loadgen.ts";
import { describeSizes, type SizeFlags, sizesOf } from "./cluster/sizes.ts";
import { etcd, rutile, type System } from "./cluster/systems.ts";
import { ENCRYPTED, printSamples, RUTILE } from "./cluster/table.ts";
import { buildGo } from "./go.ts";
import { type Declare, listOption, regionsOption } from "./options.ts";
import { peakMemory, spaceBelow } from "./storage/resources.ts";

const MIB = 1024 * 1024;

/** How long servers may take to bring what they were filled with into order. */
const REST_SECONDS = 90;

/** What is measured on a store that was filled, and then after a restart. */
interface Course {
  readonly fresh: readonly RawLoad[];
  readonly restarted: readonly RawLoad[];
}

const etcdCourse: Course = { fresh: ["put", "lone put"], restarted: ["get", "lone get"] };

const batchingCourse: Course = {
  fresh: ["put", "batched put", "lone put"],
  restarted: ["get", "batched get", "lone get"],
};

const SYSTEMS = ["etcd", "rutile"] as const;

interface Options extends SizeFlags {
  readonly seconds: number;
  readonly warmup: number;
  readonly rounds: number;
  readonly regions: number;
  readonly directory: string;
  readonly only: readonly (typeof SYSTEMS)[number][];
  readonly etcd?: readonly string[];
  readonly encryption?: true;
}

interface Contestant {
  readonly name: string;
  readonly course: Course;
  start(directory: string): Promise<System>;
}

export const declare: Declare = (program) =>
  program
    .command("cluster")
    .description("three processes against etcd: puts and gets (needs go, etcd)")
    .option("--seconds <n>", "length of a window", time(1), 5)
    .option("--warmup <n>", "seconds of load after each start, while V8 compiles", time(1), 20)
    .option("--rounds <n>", "rounds that count", whole(1), 3)
    .option("--directory <dir>", "where servers keep their data while they run", "rutile-data")
    .addOption(listOption("--only", SYSTEMS))
    .option("--etcd <paths...>", "etcd binaries to compare with (default: the one on PATH)")
    .addOption(
      new Option("--keys <n>", "keys, all of them present (default: 100000)").argParser(whole(1)),
    )
    .addOption(regionsOption(1))
    .option("--value <bytes>", "size of a value (default: 128, or 512 with --spill)", whole(1))
    .option("--encryption", "also run Rutile with encryption at rest, and compare the two")
    .option("--memory <mb>", "budget of each store of ours", whole(1))
    .addOption(
      new Option("--spill <mb>", "that budget, and data of eight times as much")
        .argParser(whole(1))
        .conflicts(["keys", "memory"]),
    )
    .action(run);

async function run(options: Options, command: Command): Promise<void> {
  const { rounds, only } = options;
  const sizes = sizesOf(options);
  const contestants = only.includes("etcd") ? await etcdPeers(options.etcd, command) : [];
  const borders = bordersOf(sizes.space.keys, options.regions);
  if (only.includes("rutile")) {
    const start = (directory: string): Promise<System> => rutile(directory, borders, sizes.memory);
    contestants.push({ name: RUTILE, course: batchingCourse, start });
    if (options.encryption === true) {
      const encrypted = (directory: string): Promise<System> =>
        rutile(directory, borders, sizes.memory, encryptionIn(directory));
      contestants.push({ name: ENCRYPTED, course: batchingCourse, start: encrypted });
    }
  }
  const loadgen = await buildGo("bench/cluster/loadgen");
  if (loadgen === undefined) {
    console.log("cluster: skipped: no go on this machine to build the load generator with");
    return;
  }
  const root = resolve(options.directory);
  mkdirSync(root, { recursive: true });
  const samples = new Map(contestants.map(({ name }) => [name, new Map<string, Report[]>()]));
  console.log(`${describeSizes(sizes)}; regions: ${Math.min(options.regions, sizes.space.keys)}`);
  for (let round = 1; round <= rounds; round += 1) {
    for (const contestant of contestants) {
      const { name: system, course } = contestant;
      const loads = samples.get(system)!;
      const directory = mkdtempSync(join(root, "bench-cluster-"));
      try {
        const started = await contestant.start(directory);
        try {
          const tell = (line: string): void => console.log(`round ${round} ${system} ${line}`);
          await follow(course, started, loadgen, sizes.space, options, tell, (label, report) => {
            tell(describe(label, report));
            loads.getOrInsert(label, []).push(report);
          });
          const disk = started.directories().map((place) => Math.round(spaceBelow(place) / MIB));
          tell(`on the disk, MiB: ${disk.join(", ")}`);
        } finally {
          await started.stop();
        }
      } finally {
        rmSync(directory, { recursive: true });
      }
    }
  }
  printSamples(samples);
}

async function follow(
  course: Course,
  system: System,
  loadgen: string,
  space: KeySpace,
  { seconds, warmup }: Options,
  tell: (line: string) => void,
  record: (label: string, report: Report) => void,
): Promise<void> {
  const drive = async (load: RawLoad, length: number = seconds): Promise<Report> =>
    measure(loadgen, await system.target(), space, SHAPES[load], length, system.cpu());
  const rest = async (): Promise<void> => {
    if (!(await quiet(system.servers(), REST_SECONDS))) {
      console.log(`the servers were still at work after ${REST_SECONDS} s of rest`);
    }
  };
  await preload(loadgen, await system.target(), space);
  await rest();
  const peaks = (): string =>
    system
      .servers()
      .map((pid) => Math.round(peakMemory(pid) / MIB))
      .join(", ");
  await drive("put", warmup);
  for (const load of course.fresh) record(load, await drive(load));
  tell(`peak memory while written, MiB: ${peaks()}`);
  await system.restart();
  await rest();
  await drive("get", warmup);
  for (const load of course.restarted) record(load, await drive(load));
  tell(`peak memory while read, MiB: ${peaks()}`);
}

async function etcdPeers(
  given: readonly string[] | undefined,
  command: Command,
): Promise<Contestant[]> {
  const peers = new Map<string, Contestant>();
  for (const binary of given ?? ["etcd"]) {
    const version = await etcdVersion(binary);
    if (version !== undefined) {
      const name = `etcd ${version}`;
      peers.set(name, { name, course: etcdCourse, start: (directory) => etcd(binary, directory) });
    } else if (given === undefined) {
      console.log("cluster: no etcd on this machine (Debian's etcd-server); Rutile is run alone");
    } else {
      command.error(`error: --etcd: "${binary} --version" does not print an etcd version`);
    }
  }
  return [...peers.values()];
}

/** Makes a master key, and returns the settings that use it. */
function encryptionIn(directory: string): string {
  const path = join(directory, "master.key");
  writeFileSync(path, `${randomBytes(32).toString("hex")}\n`);
  return `[security.encryption]
data-encryption-method = "aes256-ctr"
master-key = { type = "file", path = ${JSON.stringify(path)} }`;
}

function describe(label: string, report: Report): string {
  const servers = Object.values(report.cpu).reduce((sum, seconds) => sum + seconds, 0);
  const batches = report.batchSize === 0 ? "" : `batches of ${report.batchSize.toFixed(1)}, `;
  const errors = report.errors === 0 ? "" : `, ${report.errors} errors (${report.lastError})`;
  return (
    `${label}: ${Math.round(report.ops / report.seconds)} ops/s, ` +
    `p50 ${report.p50Us} us, p99 ${report.p99Us} us, ` +
    batches +
    `servers ${servers.toFixed(2)} CPU s, client ${report.clientCpu.toFixed(2)} CPU s${errors}`
  );
}
