import * as assert from "uvu/assert";
import * as fc from "fast-check";
import { ClientError, FAULT_NAMES, type FaultName, simulate, type Simulation } from "rutile/sim";
import { arbitraryScenario } from "rutile/sim/fast-check";
import { suite } from "../../harness.ts";
import { CALM, count } from "../../rig/proptest/programs.ts";
import { detailsOf } from "../../rig/proptest/run-details.ts";

const test = suite("simulation");

test("the same seed does the same, and another one something else", async () => {
  const faults: readonly FaultName[] = ["crashes", "late-messages"];
  const runs = [];
  for (const seed of [1, 1, 2]) {
    runs.push(await simulate(count, { ...CALM, seed, faults, settings: "drawn" }));
  }
  const [first, again, other] = runs;
  assert.is(first!.value, 6);
  assert.equal(again, first);
  assert.is.not(other!.trace, first!.trace);
});

test("unusual delays last a millisecond, as those of setTimeout do", async () => {
  const unusual = [0, -50, Number.NaN, Number.POSITIVE_INFINITY, 2 ** 31];
  const { value } = await simulate(async ({ sleep, nowMs }) => {
    await sleep(100);
    const slept: number[] = [];
    for (const ms of unusual) {
      const before = nowMs();
      await sleep(ms);
      slept.push(Math.round(nowMs() - before));
    }
    return slept;
  }, CALM);
  assert.equal(value, [1, 1, 1, 1, 1]);
});

test("what a program draws depends on nothing but the seed", async () => {
  const draw = async ({ txn, sleep, random, below }: Simulation): Promise<readonly number[]> => {
    const first = random();
    for (let i = 0; i < 5; i++) {
      await txn.transaction((t) => t.put("key", "value")).catch(() => undefined);
      await sleep(1000);
    }
    return [first, random(), below(1000)];
  };
  const calm = await simulate(draw, CALM);
  const stormy = await simulate(draw, { ...CALM, faults: ["crashes"] });
  assert.is.not(stormy.trace, calm.trace);
  assert.equal(stormy.value, calm.value);
});

test("what setup has written is there when the code begins", async () => {
  const setup = ({ raw }: Simulation): Promise<void> => raw.put("key", "value");
  const { value } = await simulate(({ raw }) => raw.get("key"), { ...CALM, setup });
  assert.is(new TextDecoder().decode(value), "value");
});

test("regions are split where the code asks, and its transactions go across", async () => {
  const { value } = await simulate(async ({ txn, split }) => {
    await split("m");
    return txn.transaction(async (t) => {
      await t.put("a", "1");
      await t.put("z", "2");
      return (await t.batchGet(["a", "z"])).length;
    });
  }, CALM);
  assert.is(value, 2);
});

test("programs that never sleep meet faults, and get on", async () => {
  let struck = 0;
  for (let seed = 1; seed <= 20; seed++) {
    const { story } = await simulate(
      async ({ txn, note }) => {
        for (let i = 0; i < 20; i++) {
          await txn.transaction((t) => t.put("key", String(i))).catch(() => undefined);
        }
        note("done");
      },
      { seed },
    );
    const done = story.findIndex((line) => line.endsWith("client   done"));
    if (story.slice(0, done).some((line) => / fault {4}/.test(line))) struck += 1;
  }
  assert.ok(struck >= 16, `${struck} of 20 programs met a fault`);
});

test("an aborted signal ends an operation of the code as it does outside", async () => {
  const { value } = await simulate(async ({ raw, sleep }) => {
    const controller = new AbortController();
    const reading = raw.get("key", { signal: controller.signal }).catch((error: unknown) => error);
    await sleep(0.01);
    controller.abort();
    return reading;
  }, CALM);
  assert.instance(value, ClientError);
  assert.is((value as ClientError).reason, "cancelled");
});

test("faults strike only processes that the program has started", async () => {
  const { story } = await simulate(
    async ({ sleep, process }) => {
      await process(() => sleep(20_000));
    },
    { ...CALM, faults: ["partitions", "pauses"] },
  );
  const named = new Set(story.flatMap((line) => line.match(/process \d+/g) ?? []));
  assert.equal([...named].sort(), ["process 1", "process 2"]);
});

test("small clusters have as many replicas as stores", async () => {
  const [world] = await fc.sample(arbitraryScenario({ maxStores: 2, maxFaults: 0 }), {
    numRuns: 1,
  });
  assert.is(world?.stores, 2);
  for (const options of [world, { ...CALM, stores: 1 }]) {
    const { value } = await simulate(count, options);
    assert.is(value, 6);
  }
});

test("an option that is undefined is not given", async () => {
  const none = { faults: undefined, replicas: undefined, settings: undefined };
  const { trace } = await simulate(count, none as object);
  assert.is(trace, (await simulate(count)).trace);
});

test("a wrong option is refused in a line that names it", async () => {
  const refused = async (options: object): Promise<string> => {
    try {
      await simulate(count, options);
    } catch (error) {
      assert.instance(error, TypeError);
      return (error as Error).message;
    }
    return "accepted";
  };
  assert.match(await refused({ faults: ["earthquakes"] }), /^there is no fault earthquakes; there/);
  assert.is(await refused({ stores: 0 }), "stores must be a whole number from 1 to 9, not 0");
  assert.is(await refused({ members: 2 }), "members must be 1 or 3, not 2");
  assert.is(await refused({ settings: "odd" }), "settings must be usual or drawn, not odd");
  assert.is(await refused({ faults: "disks" }), 'faults must be "drawn" or a list, not disks');
  assert.is(await refused({ replicas: 5 }), "replicas must be a whole number from 1 to 3, not 5");
});

test("several simulations at once do what each would do alone", async () => {
  const alone = await simulate(count, CALM);
  const together = await Promise.all([simulate(count, CALM), simulate(count, CALM)]);
  assert.equal(together, [alone, alone]);
});

test("a failing world shrinks to one without faults where they are not to blame", async () => {
  const result = await detailsOf(
    fc.property(arbitraryScenario(), async (world) => {
      await simulate(() => Promise.reject(new Error("always")), world);
    }),
    { numRuns: 5 },
  );
  const [world] = result.counterexample ?? [];
  assert.equal(world?.faults, []);
  assert.is(world?.stores, 1);
  assert.is(world?.settings, "usual");
});

test("the type FaultName has only the names of FAULT_NAMES, as released programs assume", () => {
  const weights: Record<FaultName, number> = {
    partitions: 1,
    "late-messages": 1,
    crashes: 1,
    "process-crashes": 1,
    blackouts: 1,
    pauses: 1,
    elections: 1,
    clocks: 1,
    disks: 1,
  };
  assert.equal(Object.keys(weights).sort(), FAULT_NAMES.toSorted());
});

test.run();
