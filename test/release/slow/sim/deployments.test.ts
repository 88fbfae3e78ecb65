import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { CURRENT_CLI } from "../../../../bench/released.ts";
import { suite } from "../../../harness.ts";
import { loadDefinition, measure } from "../../../rig/sim/deployments.ts";

const test = suite("deployments with several servers");

const workload = { type: "registers", clients: 1, interval: "2s" };
const zones = { a: {}, b: {}, c: {} };
const IDLE = `{ interval: "10m", clients: 1, operations: { nothing() {} } }`;

test("a lost store is replaced after max-store-down-time, whether or not quiet time is skipped", async () => {
  const definition = {
    cluster: { stores: 4, members: 1, regions: 4, config: { pd: "pd.toml" } },
    duration: "150s",
    faults: [{ type: "power-loss", target: "leader", at: "1s", for: "forever" }],
  };
  const files = { "pd.toml": 'schedule.max-store-down-time = "2m"' };
  const own = `export default { ...${JSON.stringify(definition)}, workload: ${IDLE} }`;
  const skipping = await measure(await loadDefinition({ ...definition, workload }, files));
  const whole = await measure(await loadDefinition(own, files));
  for (const { redundancyReduced, lostQuorums } of [skipping, whole]) {
    const { lastsMs, isOpen } = redundancyReduced!;
    assert.ok(!isOpen && lastsMs > 117_000 && lastsMs < 130_000, `${lastsMs} ms`);
    assert.equal(lostQuorums, []);
  }
  assert.ok(skipping.events < whole.events);
});

test("steps are carried out or refused as ctl decides", async () => {
  const rules = (count: number): object => ({
    group_id: "pd",
    rules: [{ id: "default", role: "voter", count }],
  });
  const run = await measure(
    await loadDefinition({
      cluster: { zones, regions: 2 },
      workload,
      duration: "60s",
      steps: [
        { type: "rolling-restart", at: "0s" },
        { type: "remove-store", target: "store 1", at: "20s" },
        { type: "add-store", zone: "a", at: "21s" },
        { type: "remove-store", target: "store 1", at: "25s" },
        { type: "set-rules", rules: rules(4), at: "35s" },
        { type: "restart", target: "zone c", at: "41s", wait: "3s" },
        { type: "set-rules", rules: rules(1), at: "55s" },
      ],
      faults: [{ type: "power-loss", target: "zone b", at: "40s", for: "10s" }],
      bounds: { failedSteps: 3 },
    }),
  );
  assert.equal(
    run.steps.map(({ state }) => state),
    ["done", "refused", "done", "done", "refused", "refused", "done"],
  );
  assert.match(run.steps[1]!.detail, "needs 3 matching stores, and would have 2");
  assert.match(run.steps[5]!.detail, "would have 1 of 3 voters");
  assert.match(run.steps[6]!.detail, "would keep 1 of their 3 voters");
  assert.equal(run.lostQuorums, []);
});

test("a forced restart beside a lost zone loses a quorum, and the report names both", async () => {
  const { lostQuorums, writesUnavailable } = await measure(
    await loadDefinition({
      cluster: { zones, regions: 1 },
      workload,
      duration: "60s",
      steps: [{ type: "restart", target: "store 3", at: "10s", for: "15s", force: true }],
      faults: [{ type: "power-loss", target: "zone b", at: "1s", for: "forever" }],
    }),
  );
  assert.equal(
    lostQuorums.map(({ subject, cause, lastsMs }) => [subject, cause, lastsMs]),
    [
      [
        "region 2 with 1 of 3 voters (store 2 is lost, store 3 is down)",
        'zone b (store 2, pd 2) loses power for good, and the step "restart store 3"',
        15_000,
      ],
    ],
  );
  assert.ok(writesUnavailable!.lastsMs > 15_000);
});

test("an exceeded bound shrinks to the fault that matters, and replays", async () => {
  const cwd = mkdtempSync(join(tmpdir(), "rutile-bound-"));
  const sim = (...args: string[]): Promise<string> =>
    new Promise((resolve) =>
      execFile(process.execPath, [CURRENT_CLI, "sim", ...args], { cwd }, (_, out) => resolve(out)),
    );
  const definition = {
    cluster: { stores: 1, members: 1, regions: 1 },
    workload,
    duration: "30s",
    steps: [{ type: "add-store", at: "1s" }],
    faults: [
      { type: "pause", target: "pd 1", at: "2s", for: "1s" },
      { type: "power-loss", target: "host 1", at: ["5s", "6s"], for: "12s" },
    ],
    bounds: { writesUnavailable: "10s" },
  };
  try {
    writeFileSync(join(cwd, "s.json"), JSON.stringify(definition));
    await sim("shrink", "s.json", "--seed", "1", "--jobs", "1", "--out", "s.schedule");
    const lines = readFileSync(join(cwd, "s.schedule"), "utf8").split("\n");
    const decisions = lines.filter((line) => /^\s*\d/.test(line));
    assert.is(decisions.length, 1, decisions.join("\n"));
    assert.match(decisions[0]!, "fault take_down for 12s");
    assert.match(await sim("replay", "s.schedule"), "writesUnavailable is violated; now: the same");
  } finally {
    rmSync(cwd, { recursive: true });
  }
});

test.run();
