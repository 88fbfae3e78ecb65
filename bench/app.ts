/**
 * An application as the manual teaches it: typed rows under random ids, an index and a schema. It
 * runs embedded and shared beside SQLite, and on one and three stores beside PostgreSQL.
 */
import { existsSync, mkdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { type Command, Option } from "commander";
import { whole } from "../runtime/cli/numbers.ts";
import type { Codec } from "./app/databases.ts";
import type { Order, Step } from "./app/process.ts";
import { largestParts } from "./app/profile.ts";
import { isCluster, type Mode, MODES, type Sample, type Side } from "./app/sides.ts";
import { type Site, startPeer, startRutile } from "./app/sides.ts";
import { THIS_CHECKOUT } from "./embedded/engines.ts";
import { median, printTable } from "./measure.ts";
import { type Declare, listOption } from "./options.ts";
import { scratchDirectory } from "./txn/scratch.ts";

interface Options {
  readonly modes: readonly Mode[];
  readonly only: readonly Step[];
  readonly rows: readonly number[];
  readonly bytes: readonly number[];
  readonly codec: Codec;
  readonly callers?: number;
  readonly ms: number;
  readonly warmUp: number;
  readonly rounds: number;
  readonly collection?: boolean;
  readonly build?: boolean;
  readonly against?: string;
  readonly profile?: string;
  readonly directory: string;
}

const STEPS: readonly Step[] = ["get", "list", "scan", "update", "insert"];
const LABELS: Readonly<Record<Step, string>> = {
  load: "a row of a load",
  get: "get",
  list: "20 rows through an index",
  scan: "a row of a full scan",
  update: "update",
  insert: "insert",
};
const CLUSTER_CALLERS = 64;
const MAX_LOAD_CALLERS = 4;

const numbers = (least: number) => (text: string) =>
  text.split(",").map((one) => whole(least)(one));

export const declare: Declare = (program) =>
  program
    .command("app")
    .description("typed rows, an index and a schema, against SQLite and PostgreSQL (needs Linux)")
    .addOption(listOption("--modes", MODES))
    .addOption(listOption("--only", STEPS))
    .option("--rows <list>", "numbers of rows", numbers(1000), [100_000, 1_000_000])
    .option("--bytes <list>", "sizes of a row", numbers(150), [400, 2000])
    .addOption(new Option("--codec <name>", "of rows").choices(["zod", "json"]).default("zod"))
    .option("--callers <n>", `default: ${CLUSTER_CALLERS} on a cluster, otherwise 1`, whole(1))
    .option("--ms <n>", "length of one measurement", whole(1), 1000)
    .option("--warm-up <ms>", "length of each step before its rounds", whole(0), 3000)
    .option("--rounds <n>", "measurements, of which the median counts", whole(1), 5)
    .option("--collection", "a collection, against the index by hand instead of a peer")
    .option("--build", "only builds an index of a collection, beside the callers' writes")
    .option("--against <checkout>", "another built Rutile, which is measured too")
    .option("--profile <dir>", "also profiles each step of this build's application, into dir")
    .option("--directory <dir>", "where the databases are while it runs", tmpdir())
    .action(run);

async function run(options: Options, command: Command): Promise<void> {
  const { against } = options;
  if (against !== undefined && !existsSync(join(against, "dist/runtime/cli.js")))
    command.error(`error: ${against} is not a built checkout`);
  for (const rows of options.rows)
    for (const bytes of options.bytes)
      for (const mode of options.modes) await compare(mode, rows, bytes, options);
}

async function compare(mode: Mode, rows: number, bytes: number, options: Options): Promise<void> {
  const cleanups: (() => unknown)[] = [];
  const site = (isCollection = false): Site => {
    const scratch = scratchDirectory(options.directory, "bench-app-");
    cleanups.push(() => scratch.remove());
    const { codec } = options;
    return { mode, rows, bytes, codec, isCollection, directory: scratch.path, cleanups };
  };
  try {
    const isCollection = options.collection === true || options.build === true;
    const ours = await startRutile(THIS_CHECKOUT, site(isCollection));
    const sides = new Map([[isCollection ? "collection" : "Rutile", ours]]);
    if (!isCollection)
      sides.set(isCluster(mode) ? "PostgreSQL" : "SQLite", await startPeer(site()));
    else if (options.build !== true) sides.set("by hand", await startRutile(THIS_CHECKOUT, site()));
    if (options.against !== undefined)
      sides.set("other build", await startRutile(resolve(options.against), site(isCollection)));
    const callers = options.callers ?? (isCluster(mode) ? CLUSTER_CALLERS : 1);
    console.log(`\n${mode}, ${rows} rows of ${bytes} bytes, ${options.codec}, callers: ${callers}`);
    const order = { callers, loadTo: rows, ms: options.ms };
    if (options.build === true) await measureBuild(ours, order);
    else await measure(sides, order, `${mode}-${rows}-${bytes}`, options);
  } finally {
    for (const cleanup of cleanups.reverse()) await cleanup();
  }
}

async function measureBuild(side: Side, order: Omit<Order, "step">): Promise<void> {
  await side.run({ ...order, step: "load", callers: Math.min(order.callers, MAX_LOAD_CALLERS) });
  const loadedMib = side.peakMib().toFixed(0);
  const { units, ms, remark } = await side.run({ ...order, step: "build" });
  console.log(`${units} rows in ${(ms / 1000).toFixed(1)} s; ${remark}`);
  console.log(
    `peak MiB: ${loadedMib} after the load, ${side.peakMib().toFixed(0)} after the build`,
  );
}

async function measure(
  named: ReadonlyMap<string, Side>,
  base: Omit<Order, "step">,
  title: string,
  { only, rounds, warmUp, profile }: Options,
): Promise<void> {
  const names = [...named.keys()];
  const sides = [...named.values()];
  const lines: string[][] = [];
  const parts: string[] = [];
  if (profile !== undefined) mkdirSync(profile, { recursive: true });
  for (const step of ["load" as const, ...only]) {
    const most = step === "scan" ? 1 : step === "load" ? MAX_LOAD_CALLERS : Infinity;
    const order = { ...base, step, callers: Math.min(base.callers, most) };
    const file = profile && resolve(profile, `${title}-${step}.cpuprofile`);
    const samples: Sample[][] = sides.map(() => []);
    if (step !== "load" && warmUp > 0)
      for (const one of sides) await one.run({ ...order, ms: warmUp });
    for (let round = 1; round <= rounds; round++) {
      const loadTo = Math.ceil((base.loadTo * round) / rounds);
      const turns = [...sides.entries()];
      for (const [i, side] of round % 2 === 0 ? turns.toReversed() : turns) {
        // A load cannot be repeated, so its last part is profiled.
        const profiled = file && step === "load" && i === 0 && round === rounds;
        samples[i]!.push(await side.run({ ...order, loadTo, ...(profiled && { profile: file }) }));
      }
    }
    const counted = step === "load" ? samples.map((all) => [all.reduce(sum)]) : samples;
    for (const [i, name] of names.entries())
      lines.push([i === 0 ? LABELS[step] : "", name, ...cells(counted[i]!, i > 0 && counted[0]!)]);
    if (!file) continue;
    if (step !== "load") await sides[0]!.run({ ...order, ms: 2 * order.ms, profile: file });
    parts.push(`${LABELS[step]}: ${largestParts(file)}`);
  }
  const header = [
    "time",
    "client CPU",
    "server CPU",
    "KB read",
    "from disk",
    "Rutile's time ÷ it",
    "CPU ÷ it",
  ];
  printTable(["µs", "", ...header], lines);
  const peaks = [...named].flatMap(([name, side]) =>
    name === "PostgreSQL" ? [] : `${name} ${side.peakMib().toFixed(0)}`,
  );
  console.log([`peak MiB: ${peaks.join(", ")}`, ...parts].join("\n"));
}

const sum = (a: Sample, b: Sample): Sample => ({
  units: a.units + b.units,
  ms: a.ms + b.ms,
  clientSeconds: a.clientSeconds + b.clientSeconds,
  serverSeconds: a.serverSeconds + b.serverSeconds,
  readBytes: a.readBytes + b.readBytes,
  diskBytes: a.diskBytes + b.diskBytes,
});

type Figure = (sample: Sample) => number;
const timeUs: Figure = ({ ms, units }) => (1000 * ms) / units;
const clientUs: Figure = ({ clientSeconds, units }) => (1e6 * clientSeconds) / units;
const serverUs: Figure = ({ serverSeconds, units }) => (1e6 * serverSeconds) / units;
const readKb: Figure = ({ readBytes, units }) => readBytes / 1000 / units;
const diskKb: Figure = ({ diskBytes, units }) => diskBytes / 1000 / units;
const cpuUs: Figure = (sample) => clientUs(sample) + serverUs(sample);

/** A ratio is the median of the rounds' ratios. */
function cells(samples: readonly Sample[], ours: readonly Sample[] | false): string[] {
  const medians = [timeUs, clientUs, serverUs, readKb, diskKb].map((of) =>
    median(samples.map(of)).toFixed(1),
  );
  if (!ours) return medians;
  const ratio = (of: Figure): number => median(samples.map((one, i) => of(ours[i]!) / of(one)));
  return [...medians, ratio(timeUs).toFixed(2), ratio(cpuUs).toFixed(2)];
}
