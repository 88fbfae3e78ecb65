import * as assert from "uvu/assert";
import {
  simulateEachFault,
  type Simulation,
  type SimulationError,
  type SimulationOptions,
} from "rutile/sim";
import { suite } from "../harness.ts";
import { outcomeOf } from "./mistakes.ts";
import { failureOf } from "./programs.ts";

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
