/** A simulation neither passes nor fails by accident. */
/// <reference lib="esnext.temporal" />
import nodeCrypto, { getRandomValues, randomUUIDv7 } from "node:crypto";
import { rejects, throws } from "node:assert/strict";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { simulate, simulateEachFault, type Simulation } from "rutile/sim";
import { arbitraryScenario } from "rutile/sim/fast-check";
import { suite } from "../../harness.ts";
import { failureOf } from "../../rig/proptest/programs.ts";

const test = suite("simulation/accidents");

const SMALL = { stores: 1, members: 1, faults: [] } as const;
const nothing = (): Promise<void> => Promise.resolve();

test("each call refuses an unknown option, and names the one that is meant", async () => {
  const misspelled: object = { invarient: () => false };
  const refusal = { name: "TypeError", message: /no option "invarient": use invariant/ };
  await rejects(simulate(nothing, misspelled), refusal);
  await rejects(simulateEachFault(nothing, misspelled), refusal);
  throws(() => arbitraryScenario({ maxFault: 1 } as object), /use maxFaults/);
  throws(() => arbitraryScenario({ faults: ["crash"] } as object), /no fault "crash"/);
  const bodies: ((simulation: Simulation) => Promise<unknown>)[] = [
    ({ process }) => process(nothing, { restarts: true } as object),
    ({ load }) => load("node:path", { share: [] } as object),
  ];
  for (const body of bodies) assert.match((await failureOf(body, SMALL)).message, /has no option/);
});

test("the newer and the older clocks and draws are refused, or repeat with the seed", async () => {
  const sources: Readonly<Record<string, () => unknown>> = {
    randomUUIDv7: () => randomUUIDv7(),
    getRandomValues: () => getRandomValues(new Uint8Array(8)),
    pseudoRandomBytes: () => nodeCrypto.pseudoRandomBytes(8).toString("hex"),
    instant: () => Temporal.Now.instant(),
    zonedDateTimeISO: () => Temporal.Now.zonedDateTimeISO("Asia/Tokyo"),
    plainDateTimeISO: () => Temporal.Now.plainDateTimeISO(),
    plainDateISO: () => Temporal.Now.plainDateISO(),
    plainTimeISO: () => Temporal.Now.plainTimeISO(),
  };
  for (const [name, source] of Object.entries(sources))
    assert.match((await failureOf(async () => source(), SMALL)).message, `${name}() at `);
  const draw = async ({ nowMs }: Simulation): Promise<string> => {
    const id = randomUUIDv7();
    assert.match(id, /^[0-9a-f-]{14}7[0-9a-f]{3}-[89ab]/);
    assert.is(Number.parseInt(id.replace("-", "").slice(0, 12), 16), nowMs());
    assert.is(Temporal.Now.zonedDateTimeISO("Asia/Tokyo").epochMilliseconds, nowMs());
    return Object.values(sources)
      .map((source) => String(source()))
      .join();
  };
  const options = { ...SMALL, ambient: "simulate" } as const;
  assert.is((await simulate(draw, options)).value, (await simulate(draw, options)).value);
});

test("a property may return the result of a simulation, but not false", async () => {
  const scenarios = arbitraryScenario({ faults: ["call-failures"] });
  const check = (predicate: (scenario: any) => Promise<any>) =>
    fc.assert(fc.property(scenarios, predicate), { numRuns: 2 });
  await check((scenario) => simulate(nothing, scenario));
  await check(async () => await simulateEachFault(nothing));
  await rejects(
    check((scenario) => simulate(nothing, scenario).then(() => false)),
    /Property failed/,
  );
});

test.run();
