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
  ["committed transactions per CPU-second", ({ committed, cpuSeconds }) => committed / cpuSeconds],
  [
    "faults per committed transaction",
    ({ faults, committed }) => (committed === 0 ? 0 : faults / committed),
  ],
  ["coverage points of each run, per CPU-second", (one) => one.pointsOfRuns / one.cpuSeconds],
  ["distinct coverage points", ({ points }) => points],
  ["distinct abstract states", ({ states }) => states],
  ["failed seeds", ({ failed }) => failed.length],
];

/** `other` is a built checkout. */
export async function compare(other: string, scenario: string, cpuSeconds: number): Promise<void> {
  const theirRoot = resolve(other);
  if (!existsSync(join(theirRoot, "dist/sim/run.js")))
    throw new Error(`${other} is not a built checkout: it has no dist/sim/run.js`);
  const ourRoot = fileURLToPath(new URL("../../..", import.meta.url));
  const [ours, theirs] = await Promise.all([
    runBatch(ourRoot, scenario, cpuSeconds),
    runBatch(theirRoot, scenario, cpuSeconds),
  ]);
  console.log(`\n${scenario} from seed 1 for ${cpuSeconds} CPU-seconds each, start-up included`);
  const text = (value: number): string =>
    value.toLocaleString("en", { maximumFractionDigits: value < 100 ? 2 : 0 });
  printTable(
    ["", "this build", other, "ratio"],
    ROWS.map(([title, of]) => [
      title,
      text(of(ours)),
      text(of(theirs)),
      of(theirs) === 0 ? "" : (of(ours) / of(theirs)).toFixed(2),
    ]),
  );
  if (ours.failed.length > 0) console.log(`failed in this build: ${ours.failed.join(", ")}`);
}

/** In a process with the V8 flags of that build's workers. */
async function runBatch(root: string, scenario: string, cpuSeconds: number): Promise<Totals> {
  const { WORKER_FLAGS } = (await import(
    pathToFileURL(join(root, "dist/simhost/cli/workers.js")).href
  )) as typeof import("../../simhost/cli/workers.ts");
  const file = fileURLToPath(new URL("timed-batch.js", import.meta.url));
  const child = fork(file, [root, scenario, String(cpuSeconds)], { execArgv: [...WORKER_FLAGS] });
  return new Promise((done, fail) => {
    child.on("message", (totals: Totals) => done(totals));
    child.on("close", (code) => fail(new Error(`the batch of ${root} ended with status ${code}`)));
  });
}
