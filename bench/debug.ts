/**
 * The debugger of the simulator: how long it takes to go back a million events and to look round
 * there. What it is compared with is the way forth, which a debugger that keeps nothing would have
 * to go again.
 */
import { fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import type { Going } from "./debug/child.ts";
import { whole } from "../runtime/cli/numbers.ts";
import { printTable } from "./measure.ts";
import type { Declare } from "./options.ts";

/** A chronicle keeps about two kilobytes an event. */
const HEAP_MB = 12_000;

interface Options {
  readonly events: number;
}

export const declare: Declare = (program) =>
  program
    .command("debug")
    .description("going back a million events of a run, against running them again")
    .option("--events <n>", "length of the run", whole(1), 1_000_000)
    .action(run);

async function run({ events }: Options): Promise<void> {
  const going = await go(events);
  console.log(
    `\n${going.events.toLocaleString("en")} events of calm, ` +
      `${going.virtualSeconds.toFixed(0)} virtual seconds: forth in ` +
      `${going.forthSeconds.toFixed(1)} s, ${going.residentMb.toFixed(0)} MB resident\n`,
  );
  printTable(
    ["command", "ms", "of running forth"],
    going.looks.map(({ command, ms }) => [
      command,
      ms.toFixed(2),
      (ms / 1000 / going.forthSeconds).toExponential(1),
    ]),
  );
}

async function go(events: number): Promise<Going> {
  const file = fileURLToPath(new URL("debug/child.js", import.meta.url));
  const execArgv = [`--max-old-space-size=${HEAP_MB}`];
  const child = fork(file, [String(events)], { execArgv });
  let said: Going | undefined;
  child.on("message", (going: Going) => (said = going));
  await new Promise((done) => child.on("close", done));
  if (said === undefined) throw new Error("the run was not gone through to its end");
  return said;
}
