import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { type Job, lostJob } from "../../../../sim/frontends/commands.ts";
import { suite } from "../../../harness.ts";
import { NO_LAST } from "../../../../sim/frontends/campaign/plan.ts";
import {
  bad,
  good,
  machine,
  NO_CAMPAIGNS,
  onMachine,
  reportIn,
} from "../../../rig/sim/campaign/machine.ts";

const test = suite("sim/campaign");

test("a campaign goes on until its time is up, and goes on from there in more time", async () => {
  const m = machine();
  const first = await onMachine(m, "calm --seconds 10");
  assert.is(first.status, 0);
  assert.is(first.ran.length, 20, "half a second each");
  const none = await onMachine(m, "calm --seconds 10");
  assert.is(none.ran.length, 0);
  assert.match(none.out, "its time limit of 10s is reached");
  const second = await onMachine(m, "calm --seconds 0.5 --minutes 0.25");
  assert.ok(second.ran.length >= 9, "what repeating took counts as well");
  assert.is(new Set([...first.ran, ...second.ran]).size, first.ran.length + second.ran.length);
  assert.match(second.out, /resuming campaign: 20 runs in 1\d+s so far/);
});

test("each build has seeds of its own, and a report says where it comes from", async () => {
  const m = machine();
  const { ran, out } = await onMachine(m, "calm --seconds 2");
  assert.is(ran[0], "calm/29100001");
  assert.match(out, "seeds from 29100001 on");
  const shard = { shard: "0/1", first: 29_100_001, last: NO_LAST };
  assert.equal(reportIn(m, "campaign")["shards"], [{ ...shard, ...NO_CAMPAIGNS.origin() }]);
  m.build = "0124456789abcdef";
  assert.is((await onMachine(m, "calm --seconds 2 --dir next")).ran[0], "calm/29200001");
});

test("killed after any byte, it comes to the same report, and does nothing again", async () => {
  const line = "all --seeds 1..6 --dir d --jobs 2";
  const whole = machine(bad);
  const { ran } = await onMachine(whole, line);
  const journal = whole.files.get("d/runs.jsonl") ?? "";
  await fc.assert(
    fc.property(fc.nat(journal.length), async (length) => {
      const m = machine(bad);
      m.files.set("d/runs.jsonl", journal.slice(0, length));
      const written = journal.slice(0, length).split("\n").slice(0, -1);
      const rest = await onMachine(m, line);
      const before = written.filter((one) => one.includes('"type":"run"')).length;
      assert.is(rest.ran.length, ran.length - before);
      assert.equal(reportIn(m, "d"), reportIn(whole, "d"));
    }),
    { numRuns: 40 },
  );
});

test("shards that are merged are the campaign that was not divided", async () => {
  const whole = machine(bad);
  const { status } = await onMachine(whole, "all --seeds 1..20 --dir d");
  assert.is(status, 1);
  const shards = machine(bad);
  for (const i of [2, 0, 1])
    await onMachine(shards, `all --seeds 1..20 --dir s${i} --shard ${i}/3`);
  const merged = await onMachine(shards, "merge s0 s1 s2 --out m");
  assert.is(merged.status, 1);
  const [one, other] = [reportIn(whole, "d"), reportIn(shards, "m")];
  assert.equal({ ...other, shards: 0 }, { ...one, shards: 0 });
  assert.is(one["runs"], 20 * (one["scenarios"] as unknown[]).length);
});

test("a failure is reported once for each signature, and its shortest seeds are kept", async () => {
  const m = machine(bad);
  const { status, out } = await onMachine(m, "calm --seeds 1..200 --dir campaign");
  assert.is(status, 1);
  assert.is(out.match(/^FAIL calm seed=/gm)?.length, 2);
  assert.match(out, 'leases, in 20 runs: key "k10" is gone');
  assert.match(out, "npm run sim -- shrink calm --seed 10");
  type Kept = { signature: string; runs: number; seeds: { seed: number; commands: object }[] };
  const [leases, linearizability] = reportIn(m, "campaign")["failures"] as [Kept, Kept];
  assert.equal(
    leases.seeds.map(({ seed }) => seed),
    [10, 20, 30, 40, 50],
  );
  assert.equal(
    linearizability.seeds.map(({ seed }) => seed),
    [5, 15, 25, 35, 45],
  );
  assert.equal(leases.seeds[0]?.commands, {
    replay: "npm run sim -- calm --seed 10",
    shrink: "npm run sim -- shrink calm --seed 10",
    html: "npm run sim -- calm --seed 10 --html run.html",
    debug: "npm run sim -- debug calm --seed 10",
  });
});

test("what is found by reference is called so in the commands of the report", async () => {
  const m = machine(bad);
  await onMachine(m, "calm --seeds 1..5 --by-reference --dir campaign");
  type Kept = { seeds: { commands: Record<string, string> }[] };
  const [failure] = reportIn(m, "campaign")["failures"] as [Kept];
  for (const command of Object.values(failure.seeds[0]?.commands ?? {})) {
    assert.match(command, /calm --seed 5 --by-reference( --html run.html)?$/);
  }
});

test("runs that go otherwise when they are repeated are failures", async () => {
  const m = machine((job) => (job.twice === true ? { ...good(job), trace: "another" } : good(job)));
  const { status, out } = await onMachine(m, "calm --seeds 1..100 --dir campaign");
  assert.is(status, 1);
  assert.match(out, /not deterministic: traces trace of calm/);
  const report = reportIn(m, "campaign");
  type Kept = { check: string; seeds: { seed: number; events: number; commands: object }[] };
  const [failure] = report["failures"] as [Kept];
  assert.is(failure.check, "determinism");
  const { seed, events, commands } = failure.seeds[0] as Kept["seeds"][0];
  assert.is(events, 1000 + seed, "as many as the first time");
  assert.equal(commands, { twice: `npm run sim -- calm --seed ${seed} --twice` });
  const { repeated, differing, waiting } = report["reproducibility"] as Record<string, number>;
  assert.ok(repeated !== undefined && repeated > 0);
  assert.is(differing, repeated);
  assert.is(waiting, 0);
});

test("so are runs that come to no end when they are repeated", async () => {
  const died = "TypeError: x is not a function\n    at run.ts:1";
  const m = machine((job) => (job.twice === true ? lostJob(job, died) : good(job)));
  const { status, out } = await onMachine(m, "calm --seeds 71..100 --dir campaign");
  assert.is(status, 1);
  assert.match(out, "the repeated run did not finish: TypeError: x is not a function\n");
});

/** Whatever a process has done before shows in the last event of a run. */
const leaky = (job: Job, before: readonly Job[], isLeak: (before: readonly Job[]) => boolean) => {
  const traceOf = (done: readonly Job[]): string => (isLeak(done) ? "leak" : "pure");
  const runs = job.twice === true ? [before, [...before, job]] : [before];
  const recordings = runs.map((done) => ({
    hashes: [1, isLeak(done) ? 3 : 2],
    labels: ["start", traceOf(done)],
  }));
  const [trace = "", secondTrace = ""] = runs.map(traceOf);
  return { ...good(job), trace, secondTrace, recordings };
};

test("the event at which repeated runs part is found in processes that have done nothing", async () => {
  const memo = machine((job, before) => leaky(job, before, ({ length }) => length > 0));
  const { out } = await onMachine(memo, "calm --seeds 71..100 --dir campaign");
  assert.match(out, 'event 2 differs: "pure" in a fresh process, "leak" in its second run');
  // Only a certain other run does harm.
  const poison = (before: readonly Job[]): boolean => before.some(({ seed }) => seed === "77");
  const rare = machine((job, before) => leaky(job, before, poison));
  const told = await onMachine(rare, "calm --seeds 71..110 --dir campaign");
  assert.match(told.out, /event 2 differs: "pure" in a fresh process, "leak" after \d+ other runs/);
});

test("reports are written while a run takes its time", async () => {
  const seen: unknown[] = [];
  const m = machine((job) => {
    if (job.seed === "4") seen.push(reportIn(m, "campaign")["runs"]);
    return { ...good(job), wallSeconds: job.seed === "3" ? 100 : 0.5 };
  });
  const { out } = await onMachine(m, "calm --seeds 1..4 --dir campaign");
  assert.equal(seen, [2]);
  assert.match(out, /^\d+s, 2 runs, /m);
});

test("a build that takes the place of another ends the campaign, and counts nothing", async () => {
  const m = machine((job) =>
    Number(job.seed) < 4 ? good(job) : { ...lostJob(job, ""), otherBuild: "fedcba9876543210" },
  );
  const { status, err } = await onMachine(m, "calm --seeds 1..9 --dir campaign");
  assert.is(status, 2);
  assert.match(err, /^sim: the code changed .* build fedcba9876543210 now, not 0123456789ab/);
  assert.is(err.trim().split("\n").length, 1);
  assert.is(reportIn(m, "campaign")["runs"], 3);
});

test("an interruption ends it with its report; what was under way is done again", async () => {
  const m = machine(bad);
  m.interruptAfter = 12;
  const first = await onMachine(m, "calm --seeds 1..30 --dir campaign --jobs 3");
  assert.is(first.status, 1);
  assert.match(first.out, "run the same command to resume");
  assert.is(reportIn(m, "campaign")["runs"], first.ran.length);
  m.interruptAfter = Infinity;
  const second = await onMachine(m, "calm --seeds 1..30 --dir campaign --jobs 3");
  assert.is(first.ran.length + second.ran.length, 30);
});

test("a disk that fills up ends it with one line, and nothing that was written is lost", async () => {
  const m = machine();
  m.fullAfter = 10;
  const full = await onMachine(m, "calm --seeds 71..100 --dir campaign");
  assert.is(full.status, 2);
  assert.is(full.err, "sim: cannot write in campaign: no space left on device\n");
  assert.not(full.out.includes("PASS"), "no verdict over runs that were not written down");
  m.fullAfter = Infinity;
  const { ran } = await onMachine(m, "calm --seeds 71..100 --dir campaign");
  assert.is(ran.length, 20);
});

test("another build and another plan are refused, and the journal stays as it is", async () => {
  const m = machine();
  await onMachine(m, "calm --seeds 1..5 --dir campaign");
  const journal = m.files.get("campaign/runs.jsonl");
  for (const [line, problem] of [
    ["calm --seeds 1..6", 'it was started with seeds "1..5", not "1..6"'],
    ["calm --seeds 1..5 --shard 0/2", 'shard "0/1", not "0/2"'],
    ["bank --seeds 1..5 --dir campaign", 'scenarios "calm", not "bank"'],
  ] as const) {
    const { status, err } = await onMachine(m, `${line} --dir campaign`);
    assert.is(status, 2, line);
    assert.ok(err.includes(problem), err);
  }
  m.build = "fedcba9876543210";
  const { status, err } = await onMachine(m, "calm --seeds 1..5 --dir campaign");
  assert.is(status, 2);
  assert.match(err, "of build 0123456789abcdef, and this is build fedcba9876543210");
  assert.is(m.files.get("campaign/runs.jsonl"), journal);
});

test("an invalid command line is reported in one line, with status 2", async () => {
  for (const [line, problem] of [
    ["all --hours", "'--hours <n>' argument missing"],
    ["all --hours 0", "'0' is invalid. It must be a number above 0"],
    ["all --hours 2h", "'2h' is invalid"],
    ["all --minutes -3", "'-3' is invalid"],
    ["all --dir d", "missing limit"],
    ["all --dir d --seeds 7..", "missing limit"],
    ["all --hours 1 --seeds 7..3", "'7..3' is invalid"],
    ["all --hours 1 --shard 3/3", "'3/3' is invalid. It must be like 0/16"],
    ["all --hours 1 --shard 1", "'1' is invalid"],
    ["all --hours 1 --jobs 0", "'0' is invalid"],
    ["all --hours 1 --json f", "cannot be used with option"],
    ["calm --hours 1 --seed 3", "'--seed <n>' cannot be used with option '--hours <n>'"],
    ["merge", "missing required argument 'directories'"],
    ["merge a a", "a is named twice"],
    ["merge a --seeds 1..2", "unknown option '--seeds'"],
    ["merge nowhere", "nowhere holds no campaign"],
  ] as const) {
    const { status, out, err } = await onMachine(machine(), line);
    assert.is(status, 2, line);
    assert.is(out, "", line);
    assert.ok(err.includes(problem), `${line}: ${err}`);
    assert.is(err.trim().split("\n").length, 1, line);
  }
});

test("a journal that is damaged in its middle is refused by line", async () => {
  const m = machine();
  await onMachine(m, "calm --seeds 1..5 --dir campaign");
  const lines = (m.files.get("campaign/runs.jsonl") ?? "").split("\n");
  m.files.set("campaign/runs.jsonl", lines.with(2, '{"type":"run"}').join("\n"));
  const { status, err } = await onMachine(m, "calm --seeds 1..5 --dir campaign");
  assert.is(status, 2);
  assert.is(err, "sim: campaign: runs.jsonl, line 3: it is damaged\n");
});

test.run();
