/** Runs a load generator in a process of its own, on the clients' cores. */
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { clientCores } from "./cores.ts";
import type { Call, Load, Period, Report, Run, Target } from "./protocol.ts";

export type Generate = (run: Run) => Promise<Report>;

export const NODE_GENERATOR: readonly string[] = [
  process.execPath,
  fileURLToPath(new URL("node-generator.js", import.meta.url)),
];

/** The deadline of calls that must succeed. */
export const LONG_DEADLINE_MS = 120_000;

export async function withGenerator<T>(
  program: readonly string[],
  target: Target,
  body: (generate: Generate) => Promise<T>,
): Promise<T> {
  const child = spawn("taskset", ["-c", clientCores(), ...program, JSON.stringify(target)], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const generate: Generate = async (run) => {
    child.stdin.write(`${JSON.stringify(run)}\n`);
    const line = await lines.next();
    if (line.done === true) throw new Error("the load generator has ended");
    return JSON.parse(line.value) as Report;
  };
  const kill = (): void => void child.kill("SIGKILL");
  process.once("exit", kill);
  try {
    // The answer to an empty run shows that it has started.
    await generate({ load: "gets", deadlineMs: 0, periods: [] });
    return await body(generate);
  } finally {
    process.off("exit", kill);
    kill();
  }
}

/** Throws if a call fails. */
export async function successfulCalls(
  generate: Generate,
  load: Load,
  period: Period,
): Promise<readonly Call[]> {
  const run = { load, deadlineMs: LONG_DEADLINE_MS, periods: [period] };
  const { calls, lastError } = await generate(run);
  if (calls.some(({ outcome }) => outcome !== "ok")) throw new Error(`${load}: ${lastError}`);
  return calls;
}
