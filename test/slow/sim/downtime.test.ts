import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { batchDowntimeText } from "../../../sim/frontends/batch/batch-downtime.ts";
import { lostJob, type Summary } from "../../../sim/frontends/batch/summary.ts";
import { runSeed } from "../../../sim/run.ts";
import { suite } from "../../harness.ts";
import { loadDefinition, measure } from "../../rig/sim/deployments.ts";

const test = suite("the downtime of a deployment");

const SMALLEST = {
  cluster: { stores: 1, members: 1, regions: 1 },
  workload: { type: "registers", clients: 1, interval: "2s" },
};
const outage = (target: string, lasts: string): object => ({
  ...SMALLEST,
  duration: "1h",
  faults: [{ type: "crash", target, at: "10m", for: lasts }],
});

test("an outage of a known length gives that figure, and its cause", async () => {
  const run = await measure(await loadDefinition(outage("store 1", "5m")));
  const { writesUnavailable, readsUnavailable, redundancyReduced, lostQuorums } = run;
  // A call also waits for the start of the store, and for the end of its own backoff.
  for (const { fromMs, lastsMs } of [writesUnavailable!, readsUnavailable!])
    assert.ok(fromMs === 600_000 && lastsMs > 300_000 && lastsMs < 303_000, `${fromMs} ${lastsMs}`);
  const exact = {
    fromMs: 600_000,
    lastsMs: 300_000,
    subject: "region 2 with 0 of 1 voters (store 1 is down)",
    cause: "store 1 crashes for 300.000s",
  };
  assert.equal([redundancyReduced, lostQuorums, run.placementReduced], [exact, [exact], undefined]);
  // Without skipping its quiet time, this hour has over 200,000 events.
  assert.ok(run.events < 40_000, `${run.events} events`);
});

test("without a fault nothing is down, and a call takes the round trip to its zone", async () => {
  const zones = { office: { stores: 0, members: 0 }, far: {} };
  const cluster = { zones, roundTrips: "100ms", regions: 1 };
  const bounds = { writesUnavailable: "1s", redundancyReduced: "0s", lostQuorums: 0 };
  const run = await measure(await loadDefinition({ ...SMALLEST, cluster, duration: "3s", bounds }));
  assert.ok(run.writesUnavailable!.lastsMs >= 100);
  assert.equal([run.redundancyReduced, run.lostQuorums], [undefined, []]);
});

test("each bound fails a run that exceeds it, also if only PD is down or the loss comes late", async () => {
  const cases = [
    ["writesUnavailable", "2s", "pd 1", "3s", /^writes unavailable: [3-5]\.\ds, .* timestamps/],
    ["readsUnavailable", "1h", "host 1", "forever", /^reads unavailable: for good/],
    ["redundancyReduced", "2s", "store 1", "3s", /^redundancy reduced: 3s, and the bound is 2s/],
    ["lostQuorums", 0, "pd 1", "3s", /^lost quorum number 1: 3s, from 1s, PD with 0 of 1/],
  ] as const;
  for (const [name, bound, target, lasts, text] of cases) {
    const faults = [{ type: "crash", target, at: "1s", for: lasts }];
    const definition = { ...SMALLEST, duration: "6s", faults, bounds: { [name]: bound } };
    const { violation } = await runSeed(await loadDefinition(definition), "1", drain);
    assert.is(violation?.check, name);
    assert.match(violation!.text, text);
  }
});

test("a short cut of the network is not measured as the timeout of a call", async () => {
  const faults = [{ type: "partition", target: "store 1", at: "1s", for: "300ms" }];
  const run = await measure(
    await loadDefinition({ ...SMALLEST, duration: "4s", faults, bounds: {} }),
  );
  for (const { lastsMs } of [run.writesUnavailable!, run.readsUnavailable!])
    assert.ok(lastsMs > 300 && lastsMs < 1500, `${lastsMs} ms`);
});

test("full disks stop writes, although they still allow deletes", async () => {
  const target = ["store 1", "store 2", "store 3"];
  const definition = {
    ...SMALLEST,
    cluster: { ...SMALLEST.cluster, stores: 3 },
    duration: "12s",
    faults: [{ type: "full-disk", target, at: "1s", for: "10s" }],
    bounds: {},
  };
  const { lastsMs } = (await measure(await loadDefinition(definition))).writesUnavailable!;
  // A store needs some seconds to notice that it has room again.
  assert.ok(lastsMs > 9000 && lastsMs < 20_000, `${lastsMs} ms`);
});

test("a run does not pass if its maintenance is not done, or its outage has no end", async () => {
  const forever = (type: string): object => ({
    faults: [{ type, target: "store 1", at: "1s", for: "forever" }],
    bounds: {},
  });
  const restart = { type: "restart", target: "store 1", at: "1s", for: "5m", force: true };
  const steps = [{ type: "remove-store", target: "store 1", at: "1s" }];
  const short = {
    cluster: { ...SMALLEST.cluster, config: { pd: "pd.toml" } },
    bounds: { redundancyReduced: "1h" },
  };
  const cases = [
    [{ steps }, /^the step "remove store 1" at 1s is refused: .* set bounds.failedSteps to 1$/],
    [{ steps, bounds: { failedSteps: 1 } }, /^passed$/],
    [{ steps: [restart] }, /^the step "restart store 1" at 1s is unfinished: store 1 does not/],
    [forever("crash"), /^a quorum is lost for good, from 1s, region 2/],
    [forever("partition"), /^a quorum is lost for good, from 1s, region 2/],
    [short, /^redundancy reduced: at least 2s, .* the duration is too short/],
  ] as const;
  for (const [fields, text] of cases) {
    const files = { "pd.toml": "replication.max-replicas = 3" };
    const scenario = await loadDefinition({ ...SMALLEST, duration: "2s", ...fields }, files);
    const { violation } = await runSeed(scenario, "1", drain);
    assert.match(violation?.text ?? "passed", text);
  }
});

test("a batch gives the median and the worst seed, and a permanent outage is the worst", () => {
  const summaryOf = (lastsMs: number, i: number): Summary => {
    const period = { fromMs: 0, lastsMs, subject: "region 2", cause: "a fault" };
    return {
      ...lostJob({ scenario: "s.json", seed: String(i + 1) }, ""),
      passed: true,
      downtime: {
        startMs: 0,
        writesUnavailable: period,
        readsUnavailable: { ...period, ...(i === 0 && { isForGood: true }) },
        redundancyReduced: undefined,
        placementReduced: undefined,
        lostQuorums: [],
        steps: [],
        clients: [],
        skipped: [],
        verdicts: { start: { text: "survives", survives: {} } },
      },
    };
  };
  const text = batchDowntimeText([2000, 9000, 1000, 3000, 4000].map(summaryOf));
  assert.match(text, /writes unavailable +3s +9s +2\n/);
  assert.match(text, /reads unavailable +4s +for good +1\n/);
});

test.run();
