import * as assert from "uvu/assert";
import { simulate, type SimulationOptions } from "rutile/sim";
import { suite } from "../../harness.ts";
import { CALM, failureOf } from "../../rig/proptest/programs.ts";

const test = suite("idle time of a simulation");

const HOUR_MS = 3_600_000;
const LONG: SimulationOptions = { ...CALM, limitMs: 2 * HOUR_MS };

const timesOf = (story: readonly string[], topic: string): number[] =>
  story.filter((line) => line.includes(`s  ${topic} `)).map((line) => Number.parseFloat(line));

test("an idle hour takes few events, and clocks and expiry follow it", async () => {
  const { events, story } = await simulate(
    async ({ txn, raw, sleep, nowMs, monotonicMs }) => {
      for (const [key, ms] of [
        ["early", HOUR_MS - 1000] as const,
        ["late", HOUR_MS + 2000] as const,
      ]) {
        await txn.put(key, "v", { expireInMs: ms });
        await raw.put(key, "v", { ttlSeconds: ms / 1000 });
      }
      const [wallMs, elapsedMs] = [nowMs(), monotonicMs()];
      await sleep(HOUR_MS);
      assert.equal([nowMs() - wallMs, monotonicMs() - elapsedMs], [HOUR_MS, HOUR_MS]);
      for (const client of [txn, raw]) {
        assert.is(await client.get("early"), undefined);
        assert.ok(await client.get("late"));
      }
    },
    { ...LONG, members: 3, stores: 3, keyspace: "shop" },
  );
  assert.ok(events < 15_000, `${events} events`);
  assert.equal(
    timesOf(story, "leader").filter((s) => s > 10),
    [],
  );
});

test("faults surround an idle hour, and its schedule repeats them", async () => {
  const failure = (schedule?: SimulationOptions["schedule"]) =>
    failureOf(
      async ({ sleep, txn }) => {
        await sleep(HOUR_MS);
        throw new Error(`at ${await txn.timestamp()}`);
      },
      { ...LONG, stores: 3, faults: ["elections", "crashes"], schedule },
    );
  const { story, schedule } = await failure();
  const times = timesOf(story, "fault");
  assert.ok(times.some((s) => s < 10));
  assert.ok(times.some((s) => s > 3590));
  assert.equal(
    times.filter((s) => s > 10 && s < 3590),
    [],
  );
  assert.equal((await failure(schedule)).story, story);
});

test("a transaction keeps its locks while its process sleeps", async () => {
  await simulate(async ({ txn, sleep, process }) => {
    const holder = process((own) =>
      own.txn.transaction(
        async (t) => {
          await t.getForUpdate("key");
          await own.sleep(40_000);
          await t.put("key", "first");
        },
        { pessimistic: true, timeoutMs: 60_000 },
      ),
    );
    await sleep(39_000);
    await txn.transaction((t) => t.put("key", "second"), { pessimistic: true });
    await holder;
    assert.is(new TextDecoder().decode(await txn.get("key")), "second");
  }, LONG);
});

test("a sleep beyond the limit is late", async () => {
  const { message } = await failureOf(({ sleep }) => sleep(HOUR_MS), CALM);
  assert.match(message, "has not returned in 600000 virtual milliseconds");
});

test("drawn faults rest when they have stalled the program", async () => {
  const { virtualMs, story } = await simulate(
    async ({ txn }) => {
      for (let i = 0; i < 30; i++) await txn.put("key", `${i}`).catch(() => undefined);
    },
    { seed: 16 },
  );
  assert.ok(story.some((line) => line.includes("no answer")));
  assert.ok(virtualMs < 20_000, `${virtualMs} ms`);
});

test.run();
