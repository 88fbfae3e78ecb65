import { createHash } from "node:crypto";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import {
  simulate,
  simulateEachFault,
  type Simulation,
  type SimulationError,
  type SimulationOptions,
} from "rutile/sim";
import { arbitraryScenario, shrinkFaults } from "rutile/sim/fast-check";
import { suite } from "../../harness.ts";
import { outcomeOf } from "../../rig/proptest/mistakes.ts";
import { failureOf, SMALL } from "../../rig/proptest/programs.ts";
import { detailsOf } from "../../rig/proptest/run-details.ts";

const test = suite("state that outlives a run");

const FAILURES = { faults: ["call-failures"] } as const;
const MESSAGES = [(count: number) => `charged ${count} times`, () => "charged again"];

/** Its counter outlives a run. */
function payment(describe: (count: number) => string): (sim: Simulation) => Promise<void> {
  let charges = 0;
  return async ({ txn }) => {
    do charges += 1;
    while ((await outcomeOf(txn.put("paid", "yes"))) !== "ok");
    if (charges > 1) throw new Error(describe(charges));
  };
}

const firstFailure = (body: (sim: Simulation) => Promise<void>): Promise<SimulationError> =>
  simulateEachFault(body, FAILURES).then(
    () => Promise.reject(new Error("it passes")),
    (error: SimulationError) => error,
  );

const reportOf = <Ts>(property: fc.Property<Ts>): Promise<Error> =>
  fc.assert(property, { seed: 1, plugins: [shrinkFaults] }).then(
    () => Promise.reject(new Error("it passes")),
    (error: Error) => error,
  );

const printed = ({ message }: Error): SimulationOptions =>
  JSON.parse(/To reproduce: (.*)$/.exec(message)![1]!) as SimulationOptions;

for (const describe of MESSAGES) {
  const fresh = (sim: Simulation): Promise<void> => payment(describe)(sim);

  test(`shrinking keeps the report "${describe(2)}" of a used mock, and printed options repeat a report`, async () => {
    const found = await firstFailure(fresh);
    const kept = await (await failureOf(payment(describe), found.options)).shrink();
    assert.match(kept.message, /original report.*state has outlived/);
    assert.is((await failureOf(fresh, printed(kept))).message, found.message);
    const least = await found.shrink();
    assert.not.match(found.message + least.message, "outlived");
    assert.is((await failureOf(fresh, printed(least))).message, least.message);
  });

  test(`simulateEachFault doubts the report "${describe(2)}" of a used mock`, async () => {
    assert.match(
      (await firstFailure(payment(describe))).message,
      /may not be real.*state has outlived/,
    );
  });
}

test("a mock that outlives fast-check's shrinking leaves the first report", async () => {
  const mocks = new Map<unknown, (sim: Simulation) => Promise<void>>();
  const property = fc.property(arbitraryScenario(FAILURES), async (world) => {
    if (!mocks.has(world.seed)) mocks.set(world.seed, payment(MESSAGES[1]!));
    await simulate(mocks.get(world.seed)!, world);
  });
  const error = await reportOf(property);
  const cause = error.cause as Error;
  assert.match(cause.message, /original report.*state has outlived/);
  assert.match((await failureOf(payment(MESSAGES[1]!), printed(cause))).message, /^charged again/);
  assert.match(error.message, /path: "\d+".*\nCounterexample: that of the first failure/);
});

const bytesOf = (n: number): Buffer => createHash("md5").update(String(n)).digest();
const uuidOf = (n: number): string =>
  bytesOf(n)
    .toString("hex")
    .replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
const IDS = {
  UUIDs: uuidOf,
  "prefixed UUIDs": (n: number): string => `order_${uuidOf(n)}`,
  "ids like nanoid's": (n: number): string => bytesOf(n).toString("base64url").slice(0, 21),
};

for (const [name, idOf] of Object.entries(IDS))
  test(`a failure shrinks although its keys and its error have other ${name} in each run`, async () => {
    let used = 0;
    const program = async ({ txn }: Simulation): Promise<void> => {
      let failures = 0;
      for (let i = 0; i < 20; i++)
        failures += Number((await outcomeOf(txn.put(idOf(used++), "x"))) !== "ok");
      if (failures > 0) throw new Error(`order ${idOf(used++)} is lost`);
    };
    const found = await failureOf(program, { ...SMALL, ...FAILURES });
    const least = await found.shrink();
    assert.ok(found.schedule.strikes.length > 1);
    assert.is(least.schedule.strikes.length, 1);
    assert.not.match(least.message, "Make mocks");
  });

test("a failure that recurs after other events has a remark", async () => {
  let cached: Promise<void> | undefined;
  const found = await failureOf(async ({ txn }) => {
    await (cached ??= txn.put("a", "b"));
    throw new Error("broken");
  }, SMALL);
  assert.match((await found.shrink()).message, "gave other events");
});

test("a failure without faults shrinks to options with a schedule", async () => {
  const found = await failureOf(() => Promise.reject(new Error("broken")), SMALL);
  assert.equal((await found.shrink()).options.schedule?.strikes, []);
});

for (const isInside of [true, false])
  test(`the counterexample fits the error if fc.gen() draws ${isInside ? "in" : "before"} the run`, async () => {
    const inputs = fc.record({ draw: fc.gen() });
    const property = fc.property(inputs, async ({ draw }) => {
      const before = isInside ? undefined : draw(fc.nat, 1000);
      await simulate(async ({ sleep }) => {
        const amount = before ?? draw(fc.nat, 1000);
        await sleep(1);
        if (amount > 10) throw new Error(`${amount} is too much`);
      }, SMALL);
    });
    const { message, cause } = await reportOf(property);
    assert.match(message, '"draw":[11]');
    assert.match(String(cause), ": 11 is too much");
    assert.is(String(cause).includes("Draw them before"), isInside);
  });

test("the faults are not shrunk if each rerun draws on from fc.iterator()", async () => {
  const amounts = fc.iterator(fc.nat(), { minLength: Infinity });
  const property = fc.property(amounts, async (drawn) => {
    await simulate(() => Promise.reject(new Error(`${drawn.next().value} is wrong`)), SMALL);
  });
  assert.match(String((await reportOf(property)).cause), "Draw them before");
});

test("the plugin reports the fewest faults, with the seed, path and inputs of the property", async () => {
  const property = fc.property(arbitraryScenario(), async (world) => {
    await simulate(async ({ txn }) => {
      let failures = 0;
      for (let i = 0; i < 20; i++)
        failures += Number((await outcomeOf(txn.put(`key ${i}`, "x"))) !== "ok");
      if (failures > 0) throw new Error("a put has failed");
    }, world);
  });
  const { errorInstance, counterexample, counterexamplePath } = await detailsOf(property, {
    seed: 1,
  });
  const { message, cause } = await reportOf(property);
  assert.ok((errorInstance as SimulationError).schedule.strikes.length > 1);
  assert.is((cause as SimulationError).schedule.strikes.length, 1);
  assert.match(message, `{ seed: 1, path: "${counterexamplePath}"`);
  assert.match(message, `Counterexample: ${fc.stringify(counterexample)}`);
});

test("the plugin keeps a failure that is no simulation's, and refuses to be called", async () => {
  const thrown = new Error("outside");
  assert.is((await reportOf(fc.property(fc.nat(), () => Promise.reject(thrown)))).cause, thrown);
  assert.match((await reportOf(fc.property(fc.nat(), () => fc.pre(false)))).message, "too many");
  assert.throws(() => shrinkFaults(undefined as never), /without calling it/);
});

test("faults count as untried if a cache keeps later runs from their requests", async () => {
  let cached: Promise<void> | undefined;
  const warning = new Promise((resolve) => process.once("warning", resolve));
  const { runs, untried } = await simulateEachFault(
    ({ txn }) => (cached ??= txn.put("a", "b")),
    FAILURES,
  );
  assert.ok(runs > 0 && untried === runs);
  assert.match(String(await warning), "state has outlived");
});

test("an error of a call that the program does not handle comes with its remedy", async () => {
  assert.match(
    (await firstFailure(({ txn }) => txn.put("a", "b"))).message,
    "Any call can fail until heal()",
  );
});

test.run();
