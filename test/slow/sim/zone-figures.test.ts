import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { batchDowntimeText } from "../../../sim/frontends/batch/batch-downtime.ts";
import { summaryOf } from "../../../sim/frontends/batch/summary.ts";
import { tellStory } from "../../../sim/frontends/commands/story.ts";
import { runSeed } from "../../../sim/run.ts";
import { lengthMs } from "../../../sim/runs/deployment/downtime.ts";
import { suite } from "../../harness.ts";
import { loadDefinition, measure } from "../../rig/sim/deployments.ts";

const test = suite("what the clients of each zone see");

const workload = { type: "registers", clients: 1, interval: "5s" };
const OFFICE = { stores: 0, members: 0 };
/** One store and one member, with clients beside them and 100 ms away. */
const SPLIT = {
  zones: { home: {}, office: OFFICE },
  roundTrips: "100ms",
  clientZone: ["home", "office"],
  regions: 1,
};
const LINK = { target: ["zone home", "zone office"], at: "2s", for: "6s" };

test("a read takes two round trips and a commit three, and a slow link lengthens both", async () => {
  const faults = [{ type: "slow-link", delay: "50ms", ...LINK }];
  const scenario = await loadDefinition({ cluster: SPLIT, workload, duration: "12s", faults });
  const run = await measure(scenario);
  const rounded = run.clients.map(({ medianMs: { read, commit } }) =>
    [read, commit].flatMap((one) =>
      [one.before, one.during, one.after].map((ms) => Math.round(ms! / 50) * 50),
    ),
  );
  assert.equal(rounded, [
    [0, 0, 0, 0, 0, 0],
    [200, 300, 200, 300, 450, 300],
  ]);
  const story = tellStory(scenario, run, false);
  assert.match(story, /^ +2\.000s +fault +the link between zone home and zone office adds 50ms/m);
  assert.match(story, /^zone office +commit +\S+ +30\dms +45\dms +30\dms$/m);
  const other = { ...summaryOf({ scenario: "b.json", seed: "1" }, run, 0), passed: false };
  const table = batchDowntimeText([summaryOf({ scenario: "a.json", seed: "1" }, run, 0), other]);
  assert.match(table, /^median \(worst\) +a\.json +b\.json\nfailed seeds +0 of 1 +1 of 1$/m);
  assert.match(table, /^zone office: a commit during +45\dms \(45\dms\) +45\dms/m);
});

test("the time between two faults is not after them", async () => {
  const slow = { type: "slow-link", delay: "50ms", ...LINK };
  const faults = [
    { ...slow, for: "1s" },
    { ...slow, at: "6s", for: "forever" },
  ];
  const definition = { cluster: SPLIT, workload, duration: "8s", faults };
  const { clients } = await measure(await loadDefinition(definition));
  assert.equal(Object.keys(clients[1]!.medianMs.commit), ["before", "during"]);
});

test("a lost packet comes again, so a lossy link delays calls and fails none", async () => {
  const faults = [{ type: "slow-link", loss: 0.2, ...LINK, for: "20s" }];
  const { clients } = await measure(await loadDefinition({ cluster: SPLIT, workload, faults }));
  const [home, office] = clients.map(({ writesUnavailable }) => lengthMs(writesUnavailable));
  assert.ok(home! < 100 && office! > 500 && office! < 10_000, `${home} and ${office} ms`);
});

test("a partition or a cut link cuts off the clients of a zone, and takes no quorum away", async () => {
  for (const fault of [
    { type: "cut-link", ...LINK },
    { type: "partition", ...LINK, target: "zone office" },
    { type: "partition", ...LINK, target: "zone home" },
  ]) {
    const definition = { cluster: SPLIT, workload, duration: "9s", faults: [fault] };
    const { clients, lostQuorums, writesUnavailable } = await measure(
      await loadDefinition(definition),
    );
    const [home, office] = clients.map((one) => lengthMs(one.writesUnavailable));
    assert.ok(home! < 100 && office! >= 6000 && office! < 10_000, `${home} and ${office} ms`);
    assert.equal([lostQuorums, writesUnavailable], [[], clients[1]!.writesUnavailable]);
  }
});

test("the end of the duration shortens no outage", async () => {
  const cases = [
    [{ type: "cut-link", ...LINK, for: "forever" }, /^writes unavailable: for good/],
    [{ type: "crash", target: "store 1", every: "2s", for: "10m" }, /^writes unavailable: 10m/],
  ] as const;
  for (const [fault, text] of cases) {
    const definition = {
      cluster: SPLIT,
      workload,
      duration: "3s",
      faults: [fault],
      bounds: { writesUnavailable: "5m" },
    };
    const { violation } = await runSeed(await loadDefinition(definition), "1", drain);
    assert.match(violation?.text ?? "passed", text);
  }
});

test("the verdict is given at the start and at the end, and a bound judges it", async () => {
  const definition = {
    cluster: { zones: { a: { stores: 2 }, b: {}, c: {} }, regions: 1 },
    workload,
    steps: [{ type: "remove-store", target: "store 4", at: "1s", force: true }],
    bounds: { survives: "zone" },
  };
  const { violation, downtime } = await runSeed(await loadDefinition(definition), "1", drain);
  const { start, end } = downtime!.verdicts;
  assert.equal(
    [start.survives["zone"], end!.survives["zone"], end!.survives["node"]],
    [true, false, true],
  );
  assert.match(
    violation!.text,
    /at the end it survives .* of any zone: no \(zone a holds 2 of 3 voters of 1 region\)$/,
  );
});

test("the member with the highest priority leads PD, so timestamps are near its clients", async () => {
  for (const zone of ["a", "c"]) {
    const zones = {
      a: { stores: 0 },
      b: {},
      c: { stores: 0 },
      [zone]: { stores: 0, leaderPriority: 1 },
    };
    const cluster = { zones, roundTrips: "50ms", clientZone: zone, regions: 1 };
    const { clients } = await measure(await loadDefinition({ cluster, workload, duration: "2s" }));
    assert.is(Math.round(clients[0]!.medianMs.read.before! / 50), 1);
  }
});

test("neither a client nor a store waits out its timeout for a lost leader of PD", async () => {
  const zones = { a: {}, b: { stores: 0 }, c: { stores: 0, leaderPriority: 1 } };
  const faults = [{ type: "power-loss", target: "pd 3", at: "2s", for: "5s" }];
  const definition = { cluster: { zones, regions: 1 }, workload, duration: "7s", faults };
  const { lines, originUs, writesUnavailable } = await measure(await loadDefinition(definition));
  const elected = lines.find(({ topic, timeUs }) => topic === "leader" && timeUs > originUs + 2e6)!;
  const electionMs = (elected.timeUs - originUs) / 1000 - 2000;
  assert.ok(lengthMs(writesUnavailable) < electionMs + 700, `${lengthMs(writesUnavailable)} ms`);
});

test.run();
