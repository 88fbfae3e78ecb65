/** Runs `rutile backup` and `rutile restore` as processes. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { afterRun } from "../../harness.ts";

export const CLI: string = fileURLToPath(new URL("../../../cli/main.js", import.meta.url));

export interface Running {
  readonly child: ChildProcess;
  /** Both streams, so far. */
  output(): string;
  /** Waits for the exit, checks status and output, and returns the output. */
  ends(status: number | "SIGKILL", text?: string | RegExp): Promise<string>;
}

export function startCommand(
  args: readonly string[],
  cwd: string,
  env: Readonly<Record<string, string>> = {},
): Running {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("AWS_"));
  const options = { cwd, env: { ...Object.fromEntries(inherited), HOME: cwd, ...env } };
  const child = spawn(process.execPath, [CLI, ...args], options);
  afterRun(() => void child.kill("SIGKILL"));
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (data) => (output += data));
  const closed = once(child, "close");
  return {
    child,
    output: () => output,
    async ends(status, text = "") {
      await closed;
      assert.is(child.exitCode ?? child.signalCode, status, output);
      assert.match(output, text, output);
      return output;
    },
  };
}

export async function until(
  running: Running,
  holds: () => boolean | Promise<boolean>,
): Promise<void> {
  const deadlineMs = performance.now() + 180_000;
  while (!(await holds())) {
    assert.ok(running.child.exitCode === null, `the command ended too early: ${running.output()}`);
    assert.ok(performance.now() < deadlineMs, `the command is stuck: ${running.output()}`);
    await sleep(5);
  }
}
