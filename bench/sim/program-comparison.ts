/** The programs of `programs.ts` in this build, and beside it in another built checkout. */
import { fork } from "node:child_process";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { printTable } from "../measure.ts";
import type { ProgramName, ProgramTotals } from "./programs.ts";

const ROWS: readonly (readonly [title: string, of: (totals: ProgramTotals) => number])[] = [
  ["seeds per CPU-second", ({ seeds, cpuSeconds }) => seeds / cpuSeconds],
  ["CPU-seconds per seed", ({ seeds, cpuSeconds }) => cpuSeconds / seeds],
  ["events per seed", ({ seeds, events }) => events / seeds],
  ["virtual seconds per seed", ({ seeds, virtualSeconds }) => virtualSeconds / seeds],
  ["failed seeds", ({ failed }) => failed.length],
];

/** An hour takes earlier releases as long as a hundred seeds of the service. */
const SEEDS_PER_HOUR = 20;

export async function comparePrograms(other: string | undefined, seeds: number): Promise<void> {
  const others = other === undefined ? [] : [other];
  const roots = [fileURLToPath(new URL("../../..", import.meta.url)), ...others];
  const hours = Math.ceil(seeds / SEEDS_PER_HOUR);
  for (const [name, count] of [["service", seeds] as const, ["idle hour", hours] as const]) {
    const totals = await Promise.all(roots.map((root) => runProgram(resolve(root), name, count)));
    console.log(`\n${name}, seeds 1 to ${count}, without the import`);
    printTable(
      ["", "this build", ...others],
      ROWS.map(([title, of]) => [
        title,
        ...totals.map((one) => of(one).toLocaleString("en", { maximumFractionDigits: 2 })),
      ]),
    );
    for (const line of totals[0]?.failed ?? []) console.log(`failed in this build: ${line}`);
  }
}

function runProgram(root: string, name: ProgramName, seeds: number): Promise<ProgramTotals> {
  const file = fileURLToPath(new URL("programs.js", import.meta.url));
  const child = fork(file, [root, name, String(seeds)]);
  return new Promise((done, fail) => {
    child.on("message", (totals: ProgramTotals) => done(totals));
    child.on("close", (code) => fail(new Error(`${name} in ${root} ended with status ${code}`)));
  });
}
