/** This build beside another one: what each does with the same processor time, in one run. */
import { fork } from "node:child_process";
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { printTable } from "../measure.ts";
import type { Totals } from "./timed-batch.ts";

const ROWS: readonly (readonly [title: string, of: (totals: Totals) => number])[] = [
  ["seeds per CPU-second", ({ seeds, cpuSeconds }) => seeds / cpuSeconds],
  ["events per seed", ({ events, seeds }) => events / seeds],
  ["events per CPU-second", ({ events, cpuSeconds }) => events / cpuSeconds],
  ["faults per CPU-second", ({ faults, cpuSeconds }) => faults / cpuSeconds],
  ["successful operations per CPU-second", ({ succeeded, cpuSeconds }) => succeeded / cpuSeconds],
  ["checked transactions per CPU-second", ({ committed, cpuSeconds }) => committed / cpuSeconds],
  [
    "faults per checked transaction",
    ({ faults, committed }) => (committed === 0 ? 0 : faults / committed),
  ],
  ["coverage points of each run, per CPU-second", (one) => one.pointsOfRuns / one.cpuSeconds],
  ["distinct coverage points", ({ points }) => points],
  ["distinct abstract states", ({ states }) => states],
  ["failed seeds", ({ failed }) => failed.length],
];

/** `other` is a built checkout, and `scenarios` are names with commas between them. */
export async function compare(
  other: string | undefined,
  scenarios: string,
  cpuSeconds: number,
): Promise<void> {
  if (other !== undefined && !existsSync(join(other, "dist/sim/run.js")))
    throw new Error(`${other} is not a built checkout: it has no dist/sim/run.js`);
  const [ours, theirs] = await Promise.all([
    runBatch(fileURLToPath(new URL("../../..", import.meta.url)), scenarios, cpuSeconds),
    other === undefined ? undefined : runBatch(resolve(other), scenarios, cpuSeconds),
  ]);
  console.log(`\n${scenarios} from seed 1 for ${cpuSeconds} CPU-seconds each, start-up included`);
  const text = (value: number): string =>
    value.toLocaleString("en", { maximumFractionDigits: value < 100 ? 2 : 0 });
  const beside = (our: number, their: number): string[] => [
    text(their),
    their === 0 ? "" : (our / their).toFixed(2),
  ];
  printTable(
    ["", "this build", ...(other === undefined ? [] : [other, "ratio"])],
    ROWS.map(([title, of]) => [
      title,
      text(of(ours)),
      ...(theirs === undefined ? [] : beside(of(ours), of(theirs))),
    ]),
  );
  if (ours.failed.length > 0) console.log(`failed in this build: ${ours.failed.join(", ")}`);
}

/** In a process with the V8 flags of that build's workers. */
async function runBatch(root: string, scenarios: string, cpuSeconds: number): Promise<Totals> {
  const { WORKER_FLAGS } = (await import(
    pathToFileURL(join(root, "dist/simhost/cli/workers.js")).href
  )) as typeof import("../../simhost/cli/workers.ts");
  const file = fileURLToPath(new URL("timed-batch.js", import.meta.url));
  const child = fork(file, [root, scenarios, String(cpuSeconds)], { execArgv: [...WORKER_FLAGS] });
  return new Promise((done, fail) => {
    child.on("message", (totals: Totals) => done(totals));
    child.on("close", (code) => fail(new Error(`the batch of ${root} ended with status ${code}`)));
  });
}
