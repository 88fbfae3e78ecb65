/** The output of a command that `rutile chaos` runs. */
import { mock } from "node:test";
import * as assert from "uvu/assert";
import { runProgram } from "../../../chaos/processes/program.ts";
import { Workspace } from "../../../chaos/processes/workspace.ts";
import { shellWord } from "../../../runtime/system.ts";
import { suite } from "../../harness.ts";
import { needsLinux } from "../../rig/systems/needs.ts";

const test = suite("chaos/output");

const SCRIPT = "set -e; echo one; echo two >/dev/stderr; echo three >/dev/stdout; echo four >&2";

async function outputOf(
  command: string,
  outputMode: "kept" | "both",
  variables = {},
): Promise<string> {
  needsLinux("/proc");
  const workspace = new Workspace();
  const launch = {
    command,
    variables,
    addresses: { pd: "" },
    outputMode,
    mustEnd: () => undefined,
  };
  const { problem, output } = await runProgram(workspace, launch).finally(() => workspace.clear());
  assert.is(problem, undefined, output.toString());
  return output.toString();
}

test("a command that opens /dev/stderr and /dev/stdout loses no output", async () => {
  const output = await outputOf(`${SCRIPT}; seq 100000`, "kept");
  assert.ok(output.startsWith("one\ntwo\nthree\nfour\n1\n") && output.endsWith("\n100000\n"));
});

test("a Node program that exits at once loses no output, and keeps its own options", async () => {
  const script = `console.log("x".repeat(1e6)); console.log(process.title); process.exit()`;
  const command = `${shellWord(process.execPath)} -e ${shellWord(script)}`;
  const output = await outputOf(command, "kept", { NODE_OPTIONS: "--title=end" });
  assert.equal([output.length, output.slice(-5)], [1e6 + 5, "\nend\n"]);
});

test("with --verbose, each stream is also shown as that stream", async () => {
  const shown = { stdout: "", stderr: "" };
  for (const name of ["stdout", "stderr"] as const)
    mock.method(process[name], "write", (bytes: Buffer) => (shown[name] += bytes.toString()));
  const output = await outputOf(SCRIPT, "both").finally(() => mock.restoreAll());
  assert.equal(shown, { stdout: "one\nthree\n", stderr: "two\nfour\n" });
  assert.equal(output.trim().split("\n").sort(), ["four", "one", "three", "two"]);
});

test.run();
