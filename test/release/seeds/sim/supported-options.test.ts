/** An option or setting that a scenario does not support is refused or named, and is no FAIL. */
import { readFileSync } from "node:fs";
import * as assert from "uvu/assert";
import { NAMED_SCENARIOS } from "../../../../scenarios/index.ts";
import {
  dividedChange,
  dividedIngestion,
  loggedIngestion,
} from "../../../../sim/parts/states/bare-quorums.ts";
import { exceededRange } from "../../../../sim/runs/supported-options.ts";
import { suite } from "../../../harness.ts";
import { type Ended, machine, onMachine } from "../../../rig/sim/campaign/machine.ts";

const test = suite("sim/supported options");

const manual = readFileSync(
  new URL("../../../../../docs/simulate/debugging.md", import.meta.url),
  "utf8",
);
const [EXAMPLE] = /^rutile schedule \d+\n[^`]*/m.exec(manual)!;

function sim(line: string, schedule: string = ""): Promise<Ended> {
  const host = machine();
  host.files.set("file", schedule);
  return onMachine(host, line);
}

test("every scenario supports its own sizes", () => {
  for (const one of NAMED_SCENARIOS)
    for (const count of one.cluster.stores)
      assert.is(exceededRange(one, count), undefined, one.name);
});

test("too few stores are refused by every command that takes the flag", async () => {
  for (const command of [
    "cost",
    "missed-merges --seeds 1..2",
    "debug missed-merges",
    "shrink cost",
  ]) {
    const { status, err } = await sim(`${command} --stores 3`);
    assert.is(status, 2);
    assert.match(err, "must be from 4 to 9, not 3");
  }
  assert.match((await sim("list --all --options")).out, /^cost +--stores 4 to 9, debug$/m);
});

test("a batch names the scenarios that it leaves out, and those that ignore a flag", async () => {
  const { status, err, ran } = await sim("--seeds 1..1 --dir d --stores 2 --duration 5s");
  assert.is(status, 0, err);
  assert.match(err, "leaves out outages, which needs 3 to 9 stores");
  assert.match(err, /--duration has no effect on .*rare-states/);
  assert.match(err, /--stores has no effect on .*gc-rounds/);
  const has = (name: string): boolean => ran.some((run) => run.startsWith(`${name} `));
  assert.equal(["outages", "gc-rounds", "br"].map(has), [false, true, true]);
  assert.is((await sim("--seeds 1..1 --dir d")).err, "");
});

test("the debugger refuses a run without events, and names another command", async () => {
  for (const name of ["rare-states", "mvcc-storage", "sql-functions"]) {
    const { status, err } = await sim(`debug ${name} --seed 4`);
    assert.is(status, 2);
    assert.match(err, `${name} --seed 4 --verbose`);
  }
  const { err } = await sim("debug file", "rutile schedule 2\nscenario gc-rounds\nseed 1\n");
  assert.match(err, "replay file --verbose");
});

test("the manual's schedule has three replicas", async () => {
  const { status, out, err } = await sim("replay file", EXAMPLE);
  assert.equal([status, err], [0, ""]);
  assert.match(out, "3 replicas");
});

test("settings that contradict each other are refused with their line", async () => {
  const line = EXAMPLE.split("\n").length;
  for (const command of ["replay", "debug", "shrink"]) {
    for (const setting of [
      "electionMs=100",
      "heartbeatMs=9000",
      "electionMs=20\nset heartbeatMs=10",
    ]) {
      const { status, err } = await sim(`${command} file`, `${EXAMPLE}set ${setting}\n`);
      assert.is(status, 2);
      assert.match(err, new RegExp(`file:${line}: electionMs .*heartbeatMs`));
    }
  }
});

test("fractions and zeros that a cluster can run with are accepted", async () => {
  const settings = ["levelGrowth=1.5", "tableBytes=1000.5", "sliceBytes=0", "catalogChunkBytes=0"];
  const { status, err } = await sim("replay file", `${EXAMPLE}set ${settings.join("\nset ")}\n`);
  assert.equal([status, err], [0, ""]);
});

test("the administrator sets no rule that two stores cannot satisfy", async () => {
  const { status, out, err } = await sim("administration --stores 2 --duration 5s");
  assert.is(status, 0, out + err);
});

test("a failure names a setting that no seed draws", async () => {
  const { status, err } = await sim("replay file", `${EXAMPLE}set memoryBytes=1\n`);
  assert.is(status, 1);
  assert.match(err, "memoryBytes is outside the tested range");
});

test("the states that need three voters are not generated on fewer stores", () => {
  for (const generate of [dividedChange, dividedIngestion, loggedIngestion])
    assert.is(generate({ cluster: { nodes: [{}, {}] } } as never), false);
});

test.run();
