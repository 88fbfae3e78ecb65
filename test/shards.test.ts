import * as assert from "uvu/assert";
import { deal } from "./cpu-times.ts";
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

test("every file is dealt once, and the shards cost about the same", () => {
  const times = { a: 9, b: 1, c: 5, d: 4, e: 0 };
  assert.equal(deal(["a", "b", "c", "d", "e", "unrecorded"], times, 2), [
    ["a", "b", "e"],
    ["c", "d", "unrecorded"],
  ]);
  assert.equal(deal(["a", "b"], { a: 0, b: 0 }, 2), [["a"], ["b"]]);
});

test.run();
