import { randomBytes, randomFill, randomFillSync, randomInt } from "node:crypto";
import { scheduler, setImmediate as turn, setInterval as every } from "node:timers/promises";
import { setTimeout as sleepFor } from "node:timers/promises";
import * as assert from "uvu/assert";
import { simulate, type Simulation } from "rutile/sim";
import { suite } from "../../harness.ts";
import { CALM, failureOf } from "../../rig/proptest/programs.ts";

const test = suite("simulation/virtual");

const VIRTUAL = { ...CALM, ambient: "simulate" } as const;

test("clocks show the time of the process", async () => {
  const time = new Intl.DateTimeFormat("en", { second: "numeric", fractionalSecondDigits: 3 });
  await simulate(async ({ nowMs, monotonicMs, sleep }) => {
    const since = process.hrtime();
    const before = process.hrtime.bigint();
    await sleep(1500);
    assert.equal(process.hrtime(since), [1, 500_000_000]);
    assert.is(process.hrtime.bigint() - before, 1_500_000_000n);
    const now = nowMs();
    assert.is(Date.now(), now);
    assert.is(new Date().getTime(), now);
    assert.is(Date(), new Date(now).toString());
    assert.is(performance.now(), monotonicMs());
    assert.is(process.uptime(), monotonicMs() / 1000);
    assert.is(time.format(), time.format(now));
    assert.equal(time.formatToParts(), time.formatToParts(now));
  }, VIRTUAL);
});

test("timers take virtual time, and can be cleared and set again", async () => {
  await simulate(async ({ nowMs }) => {
    const begun = nowMs();
    const seen: string[] = [];
    const see = (what: string) => seen.push(`${what} ${Math.round(nowMs() - begun)}`);
    setTimeout(see, 20, "timeout");
    clearTimeout(setTimeout(see, 10, "cleared"));
    const late = setTimeout(see, 30, "again");
    const interval = setInterval(see, 15, "interval");
    clearImmediate(setImmediate(see, "cleared"));
    setImmediate(see, "immediate");
    await sleepFor(25);
    late.refresh();
    await scheduler.wait(10);
    clearInterval(interval);
    await sleepFor(100);
    assert.equal(seen, ["immediate 1", "interval 15", "timeout 20", "interval 30", "again 55"]);
    assert.is(await turn("value"), "value");
    for await (const value of every(10, "tick")) {
      assert.is(value, "tick");
      if (nowMs() - begun > 160) break;
    }
  }, VIRTUAL);
});

test("a signal ends a virtual wait", async () => {
  const { value } = await simulate(async ({ nowMs }) => {
    const begun = nowMs();
    const error = await sleepFor(500, undefined, { signal: AbortSignal.timeout(40) }).catch(
      (thrown: unknown) => thrown,
    );
    const { name, cause } = error as Error;
    return [name, (cause as Error).name, Math.round(nowMs() - begun)];
  }, VIRTUAL);
  assert.equal(value, ["AbortError", "TimeoutError", 40]);
});

test("random numbers come from the seed", async () => {
  const draw = async (): Promise<readonly unknown[]> => {
    const bytes = randomFillSync(new Uint16Array(4), 1, 2);
    assert.equal([bytes[0], bytes[3]], [0, 0]);
    const later = await new Promise((resolve) => randomInt(5, 9, (_, value) => resolve(value)));
    const filled = await new Promise((resolve) =>
      randomFill(new Uint8Array(3), (_, view) => resolve(view.join())),
    );
    const id = crypto.randomUUID();
    assert.match(id, /^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/);
    const few = [Math.random(), randomInt(1000), randomBytes(8).toString("hex")];
    return [bytes.join(), later, filled, id, ...few];
  };
  const first = await simulate(draw, VIRTUAL);
  assert.equal(await simulate(draw, VIRTUAL), first);
  const other = await simulate(draw, { ...VIRTUAL, seed: 8 });
  for (const [i, value] of first.value.entries()) if (i !== 1) assert.is.not(other.value[i], value);
});

test("a timer from outside can be cleared, and the network is refused as ever", async () => {
  const timer = setTimeout(() => assert.unreachable(), 1);
  await simulate(async () => clearTimeout(timer), VIRTUAL);
  await new Promise((resolve) => setTimeout(resolve, 5));
  const failure = await failureOf(async () => fetch("http://127.0.0.1:1"), VIRTUAL);
  assert.match(failure.message, /^fetch\(\) at /);
});

test("each process has its own", async () => {
  const { value } = await simulate(async ({ process }: Simulation) => {
    const draw = async (): Promise<number> => Math.random();
    return Promise.all([process(draw), process(draw)]);
  }, VIRTUAL);
  assert.is.not(value[0], value[1]);
});

test("a wrong choice is refused", async () => {
  const wrong = { ...CALM, ambient: "real" } as object;
  const refused = await simulate(async () => 1, wrong).catch((error: unknown) => error);
  assert.instance(refused, TypeError);
  assert.is((refused as Error).message, "ambient must be refuse or simulate, not real");
});

test.run();
