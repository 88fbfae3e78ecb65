/** That shrinking finds what is needed, whatever the workers do. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { type Job, lostJob, type Summary, type Workers } from "../../../sim/frontends/commands.ts";
import { type Schedule, WHOLE } from "../../../sim/base/decisions/schedule.ts";
import { createDecisionLog } from "../../../sim/base/decisions/decision-log.ts";
import { needed } from "../../../sim/frontends/shrink/ddmin.ts";
import { shrink, sizeOf } from "../../../sim/frontends/shrink/shrink.ts";
import { signatureOf } from "../../../sim/frontends/shrink/signature.ts";
import { type Subject, Trials } from "../../../sim/frontends/shrink/trials.ts";
import { suite } from "../../harness.ts";

const test = suite("sim/shrink");

const firstOf =
  <T>(fails: (items: readonly T[]) => boolean) =>
  (candidates: readonly (readonly T[])[]): Promise<number> =>
    Promise.resolve(candidates.findIndex(fails));

test("shrinking keeps exactly the events that are needed together", async () => {
  await fc.assert(
    fc.property(
      fc.uniqueArray(fc.nat(300), { minLength: 0, maxLength: 6 }),
      fc.integer({ min: 1, max: 300 }),
      async (wanted, size) => {
        const items = Array.from({ length: size }, (_, i) => i);
        const culprits = wanted.filter((one) => one < size).sort((a, b) => a - b);
        const left = await needed(
          items,
          firstOf((some) => culprits.every((one) => some.includes(one))),
        );
        assert.equal(left, culprits);
      },
    ),
    { numRuns: 200 },
  );
});

test("where failing is not monotone every single item that is left is still needed", async () => {
  await fc.assert(
    fc.property(fc.nat(1_000_000), async (salt) => {
      const items = Array.from({ length: 24 }, (_, i) => i);
      // An arbitrary verdict for each set, and the whole fails.
      const fails = (some: readonly number[]): boolean => {
        let hash = salt | 0;
        for (const one of some) hash = Math.imul(hash ^ one, 0x01000193);
        return some.length === items.length || ((hash >>> 7) & 3) === 0;
      };
      const left = await needed(items, firstOf(fails));
      assert.ok(fails(left));
      for (const one of left) {
        if (left.length > 1) assert.not(fails(left.filter((other) => other !== one)));
      }
    }),
    { numRuns: 200 },
  );
});

/** Workers that answer in an order of their own. */
function workersOf(count: number, answer: (job: Job) => Summary, salt: number): Workers {
  return {
    count,
    run(job, done) {
      const hops = (JSON.stringify(job).length * 7 + salt) % 5;
      let waiting = Promise.resolve();
      for (let i = 0; i < hops; i++) waiting = waiting.then(() => undefined);
      void waiting.then(() => done(answer(job)));
    },
    end: () => undefined,
    stop: () => undefined,
  };
}

const faultEvent = (atUs: number): Schedule["strikes"][number] => ({
  name: `fault/crash 1/${atUs}`,
  atUs,
  lastsUs: 1_234_567,
  strike: { type: "crash", machine: "store 1", power: false },
});

const whole: Schedule = {
  drawn: ["net", "disk", "clock"],
  strikes: Array.from({ length: 30 }, (_, i) => faultEvent(1_111_111 * i + 77)),
  operations: Array.from({ length: 90 }, (_, i) => ({
    client: `client${1 + (i % 3)}`,
    number: Math.floor(i / 3),
    atUs: 333_333 * i,
  })),
  fates: [],
};

/** Fails where two certain strikes and one operation are there, and clocks are drawn. */
function verdict(job: Job): Summary {
  const { strikes: faultEvents, operations, drawn } = job.schedule ?? WHOLE;
  const has = (name: string): boolean => faultEvents.some((one) => one.name === name);
  const fails =
    has(whole.strikes[7]?.name ?? "") &&
    has(whole.strikes[21]?.name ?? "") &&
    operations.some(({ client, number }) => client === "client2" && number === 11) &&
    drawn.includes("clock");
  return { ...lostJob(job, "peer 7 is wrong"), passed: !fails, check: "durability" };
}

const subjectOf = (budget: number): Subject => ({
  scenario: "x",
  seed: "1",
  signature: "durability",
  budget,
});

const shrinkWith = (trials: Trials, from: Schedule = whole): Promise<Schedule> =>
  shrink(
    { trials, take: () => Promise.resolve(createDecisionLog()), onStep: () => undefined },
    from,
  );

const fails = (schedule: Schedule): boolean =>
  !verdict({ scenario: "x", seed: "1", schedule }).passed;

async function shrunk(count: number, salt: number): Promise<{ best: Schedule; runs: number }> {
  const trials = new Trials(workersOf(count, verdict, salt), subjectOf(2000), () => undefined);
  const best = await shrinkWith(trials);
  return { best, runs: trials.runs };
}

test("the same schedule comes of any number of workers, however fast each is", async () => {
  const alone = await shrunk(1, 0);
  assert.is(sizeOf(alone.best), 4);
  assert.equal(
    alone.best.strikes.map(({ name }) => name),
    [whole.strikes[7]?.name, whole.strikes[21]?.name],
  );
  for (const [count, salt] of [
    [2, 1],
    [3, 4],
    [8, 2],
  ] as const) {
    assert.equal(await shrunk(count, salt), alone);
  }
});

test("times and lengths become round where they may", async () => {
  const { best } = await shrunk(2, 0);
  for (const { atUs, lastsUs } of best.strikes) {
    assert.is(atUs % 1_000_000, 0);
    assert.is(lastsUs, 1_000_000);
  }
});

test("a spent budget ends it with what was found so far, which fails", async () => {
  const trials = new Trials(workersOf(2, verdict, 0), subjectOf(12), () => undefined);
  const best = await shrinkWith(trials);
  assert.ok(trials.isSpent);
  assert.ok(trials.runs <= 12);
  assert.ok(fails(best));
  assert.ok(sizeOf(best) < sizeOf(whole));
});

test("whole kinds and settings that nobody needs are the first to go", async () => {
  const trials = new Trials(workersOf(2, verdict, 0), subjectOf(12), () => undefined);
  const from = { ...whole, settings: { stores: 5, hibernates: false } };
  const { drawn, settings, strikes: faultEvents } = await shrinkWith(trials, from);
  assert.equal(drawn, ["clock"]);
  assert.equal(settings, {});
  assert.ok(faultEvents.length > 2);
});

test("operations meet at as few keys as will do", async () => {
  const keys = ["r007/000", "r001", "r003", "r002", "list/04", "r009"];
  const operations = keys.map((key, number) => {
    const choices = { kind: "put", key: "r001", "key 2": key };
    return { client: "client1", number, atUs: number, choices };
  });
  // All operations are needed, and the fourth must have two keys.
  const answer = (job: Job): Summary => {
    const { operations: left } = job.schedule ?? WHOLE;
    const { key, "key 2": second } = left[3]?.choices ?? {};
    const passed = left.length < keys.length || key === second;
    return { ...lostJob(job, "peer 7 is wrong"), passed, check: "durability" };
  };
  const trials = new Trials(workersOf(2, answer, 0), subjectOf(2000), () => undefined);
  const best = await shrinkWith(trials, { ...whole, strikes: [], operations });
  assert.equal(
    best.operations.map(({ choices }) => choices?.["key 2"]),
    ["r007/000", "r001", "r001", "r002", "list/04", "r001"],
  );
});

test("stopping returns the best schedule so far, even if no run ends", async () => {
  let failing = whole;
  const slow = workersOf(2, verdict, 0);
  const workers: Workers = {
    ...slow,
    run: (job, done) => (trials.runs < 9 ? slow.run(job, done) : trials.stop()),
  };
  const trials = new Trials(
    workers,
    subjectOf(2000),
    (_, found) => void (failing = found ?? failing),
  );
  const best = await shrinkWith(trials);
  assert.ok(trials.isSpent && trials.runs <= 10);
  assert.ok(fails(best) && sizeOf(best) < sizeOf(whole));
  assert.equal(failing, best, "it is told of each schedule that fails");
});

test("failures are the same by their check, and by their words where a check stands for many", () => {
  const one = { check: "durability", text: "key a is gone" };
  assert.is(signatureOf(one), signatureOf({ ...one, text: "key b holds 7" }));
  assert.is.not(signatureOf(one), signatureOf({ ...one, check: "records" }));
  const asserted = { check: "assertions", text: "store 1: an assertion failed: term 7 is new" };
  const again = { ...asserted, text: "store 3: an assertion failed: term 12 is new" };
  assert.is(signatureOf(asserted), signatureOf(again));
  const other = { ...asserted, text: "store 3: an assertion failed: the log has no hole" };
  assert.is.not(signatureOf(asserted), signatureOf(other));
});

test.run();
