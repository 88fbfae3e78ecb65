import * as assert from "uvu/assert";
import { suite } from "./harness.ts";
import { runShards } from "./shards.ts";

const test = suite("test shards");

const totalsOf = (script: string) => runShards(["-e", script, "--"], 2, 2, () => undefined);

test("each shard runs once, and only its last line is counted", async () => {
  const script = `console.log("9 passed, 9 failed, 9 skipped");
    console.log(process.argv[1] === "--shard=0/2" ? 1 : 10, "passed, 2 failed, 3 skipped")`;
  assert.equal(await totalsOf(script), { passed: 11, failed: 4, skipped: 6 });
});

test("a shard fails if it prints no counts or ends with an error status", async () => {
  assert.is((await totalsOf("0")).failed, 2);
  const script = `console.log("1 passed, 0 failed, 0 skipped"); process.exitCode = 3`;
  assert.is((await totalsOf(script)).failed, 2);
});

test.run();
