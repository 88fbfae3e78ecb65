/** A failure that is being shrunk shows progress on standard error. */
import { spawnSync } from "node:child_process";
import * as assert from "uvu/assert";
import { withoutSilence } from "../../sim/frontends/batch/progress.ts";
import type { Host } from "../../sim/frontends/cli.ts";
import { suite } from "../harness.ts";
import { SMALL } from "./programs.ts";

const test = suite("the progress of shrinking");

const importOf = (name: string): string => `import(${JSON.stringify(import.meta.resolve(name))})`;

/** Each call of `write` seems to take 4 s. The keys 5 and above make it fail. */
function runScript(text: string): { stdout: string; stderr: string } {
  const script = `
    let seconds = 0;
    process.uptime = () => seconds;
    const { default: fc } = await ${importOf("fast-check")};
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
    "await fc.check(fc.asyncProperty(fc.nat(), async (key) => void (await write(key))), { seed: 1, examples: [[999]] })",
  "shrink()": "await write(9).catch((error) => error.shrink())",
};

for (const [name, text] of Object.entries(SHRINKERS)) {
  test(`${name} is never silent for 15 s, and leaves standard output alone`, () => {
    const { stdout, stderr } = runScript(text);
    assert.match(stdout, /^\d+\n$/, stderr);
    const lines = stderr.match(/^rutile\/sim: shrinking a failure: rerun \d+, \d+ s/gm) ?? [];
    assert.ok(lines.length > 0);
    assert.is(lines.length, Math.floor(Number(stdout) / 12), stderr);
  });
}

test("runs that pass print nothing", () => {
  const { stdout, stderr } = runScript("for (const key of [0, 1, 2, 3, 4]) await write(key)");
  assert.equal([stdout, stderr], ["20\n", ""]);
});

test("the command writes to standard error when it has been silent for 10 s", async () => {
  const said: string[] = [];
  let [nowMs, tick] = [0, (): void => undefined];
  const every = (_: number, act: () => void) => ((tick = act), () => said.push("stopped"));
  const host = {
    elapsedMs: () => nowMs,
    write: (text: string) => void said.push(text),
    writeError: (text: string) => void said.push(`error ${text}`),
    campaigns: { every },
  } as unknown as Host;
  await withoutSilence(host, "shrinking", async (watched) => {
    for (; nowMs <= 28_000; nowMs += 1000) {
      if (nowMs === 5000) watched.write("a step");
      tick();
    }
  });
  const lines = [15, 25].map((seconds) => `error sim: shrinking, ${seconds} s so far\n`);
  assert.equal(said, ["a step", ...lines, "stopped"]);
});

test.run();
