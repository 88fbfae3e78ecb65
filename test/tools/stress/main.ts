/**
 * `npm run check -- stress PATH...` repeats test files beside threads that keep the cores busy, to
 * find tests that depend on timing. It stops at the first failure, and prints the output of that
 * run.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { Worker } from "node:worker_threads";
import { Command, InvalidArgumentError } from "commander";
import { createTally } from "../../rig/runner/tally.ts";

const MAIN = fileURLToPath(new URL("../../main.js", import.meta.url));

const between =
  (least: number, most: number) =>
  (value: string): number => {
    if (/^\d+$/.test(value) && Number(value) >= least && Number(value) <= most)
      return Number(value);
    throw new InvalidArgumentError(`It must be a whole number from ${least} to ${most}.`);
  };

const command = new Command("npm run check -- stress")
  .argument("<paths...>", "run the test files whose path contains one of these")
  .option("--runs <n>", "how often to run them", between(1, 100_000), 20)
  .option("--load <n>", "the number of busy threads", between(0, 256), availableParallelism())
  .parse();
const { runs, load } = command.opts<{ runs: number; load: number }>();

async function runOnce(): Promise<void> {
  const child = spawn(process.execPath, [MAIN, ...command.args]);
  child.stdin.end();
  const stop = (): boolean => child.kill();
  process.on("exit", stop);
  const [out, err] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, "exit"),
  ]);
  process.off("exit", stop);
  if (child.exitCode !== 0) throw new Error(out + err);
  if (/^0 passed, .*\n$(?![^])/m.test(out)) throw new Error(`no test ran\n${out}`);
}

process.on("SIGTERM", () => process.exit(1));
for (let i = 0; i < load; i += 1) new Worker("for (;;);", { eval: true }).unref();
const tally = createTally();
for (let run = 1; run <= runs; run += 1)
  if (!(await tally.check(`run ${run} of ${runs}`, runOnce))) break;
tally.end();
