/** The journal of a released build's campaign still loads. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { machine, onMachine, reportIn } from "../../rig/sim/campaign/machine.ts";
import { fixtureOf } from "../../rig/upgrade/fixture.ts";

const test = suite("upgrade/campaigns");

for (const [release, operations] of [
  ["0.7.0", 307],
  ["0.8.0", 307],
  ["0.9.0", 306],
  ["0.10.0", 306],
  ["0.11.0", 306],
  ["0.12.0", 306],
  ["0.13.0", 306],
  ["0.14.0", 302],
  ["0.15.0", 302],
] as const) {
  test(`a campaign of ${release} is reported with all its runs and operations`, async () => {
    const host = machine();
    const journal = readFileSync(join(fixtureOf(release, "campaign"), "runs.jsonl"), "utf8");
    host.files.set("old/runs.jsonl", journal);
    const { status, err } = await onMachine(host, "merge old --out merged");
    assert.is(status, 0, err);
    const report = reportIn(host, "merged");
    assert.is(report["runs"], 3);
    assert.match(JSON.stringify(report), `"operations":${operations}`);
  });
}

test.run();
