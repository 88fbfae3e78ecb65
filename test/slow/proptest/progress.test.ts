/** A failure that is being shrunk shows progress on standard error. */
import { spawn, spawnSync } from "node:child_process";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import { SMALL } from "../../rig/proptest/programs.ts";

const test = suite("the progress of shrinking");

const importOf = (name: string): string => `import(${JSON.stringify(import.meta.resolve(name))})`;

/** Each call of `write` seems to take 4 s. The keys 5 and above make it fail. */
function runScript(text: string): { stdout: string; stderr: string } {
  const script = `
    let seconds = 0;
    process.uptime = () => seconds;
    const fc = await ${importOf("fast-check")};
    const { simulate } = await ${importOf("rutile/sim")};
    const write = (key) => simulate(async ({ txn }) => {
      seconds += 4;
      await txn.put(String(key), "x").catch(String);
      if (key >= 5) throw new Error("too large");
    }, { ...${JSON.stringify(SMALL)}, faults: ["call-failures"] });
    ${text};
    console.log(seconds);`;
  return spawnSync(process.execPath, ["--input-type=module", "-e", script], { encoding: "utf8" });
}

const SHRINKERS = {
  "fast-check":
    "await fc.assert(fc.property(fc.nat(), async (key) => void (await write(key))), { seed: 1, examples: [[999]] }).catch(String)",
  "shrink()": "await write(9).catch((error) => error.shrink())",
};

for (const [name, text] of Object.entries(SHRINKERS)) {
  test(`${name} is never silent for 15 s, and leaves standard output alone`, () => {
    const { stdout, stderr } = runScript(text);
    assert.match(stdout, /^\d+\n$/, stderr);
    const lines =
      stderr.match(/^rutile\/sim: still running: run \d+ after a failure, \d+ s/gm) ?? [];
    assert.ok(lines.length > 0);
    assert.is(lines.length, Math.floor(Number(stdout) / 12), stderr);
  });
}

test("runs that pass print nothing", () => {
  const { stdout, stderr } = runScript("for (const key of [0, 1, 2, 3, 4]) await write(key)");
  assert.equal([stdout, stderr], ["20\n", ""]);
});

test("the command shows its activity although a run never returns to the event loop", async () => {
  const script = `
    const { showActivity } = await ${importOf("../../../cli/sim/silence.js")};
    showActivity("shrinking", 50);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", script]);
  let said = "";
  child.stderr.on("data", (data) => (said += data));
  const hasTwoLines = () => /^(sim: shrinking, \d+ s so far\n){2}/.test(said);
  await eventually("two lines appear", hasTwoLines).finally(() => child.kill("SIGKILL"));
});

test.run();
