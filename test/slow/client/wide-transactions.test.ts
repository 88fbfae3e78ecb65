/** A transaction that conflicts on ever new keys among the same many keys gets no extra runs. */
import * as assert from "uvu/assert";
import type { RetryOptions } from "../../../client/core/txn/retries.ts";
import { failureOf } from "../../../sim/workloads/library.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: wide transactions");
const cluster = new SimulatedCluster("wide transactions", 1);

const CASES: readonly (readonly [string, RetryOptions])[] = [
  ["optimistic", {}],
  ["pessimistic", { pessimistic: true }],
  ["reading", { isolation: "serializable" }],
];

for (const [name, options] of CASES) {
  test(`a wide ${name} transaction fails after 16 runs, and names its key as text`, () =>
    cluster.run(async (txn) => {
      const keys = Array.from({ length: 40 }, (_, i) => `${name}/${100 + i}`);
      let runs = 0;
      const failure = await failureOf(
        txn.transaction(async (t) => {
          await t.batchGet(keys);
          await txn.put(keys[runs++ % keys.length]!, "small");
          for (const key of name === "reading" ? ["sum"] : keys) await t.put(key, "wide");
        }, options),
      );
      assert.is(runs, 16);
      assert.match(failure!.message, new RegExp(`^\\w+ conflict: .*key.${name}/115`));
    }));
}

for (const [size, step] of [
  [10, 1],
  [20, 20],
  [64, 4],
] as const) {
  test(`a consumer of ${size} items beside one of ${step} gets more than 16 runs`, () =>
    cluster.run(async (txn) => {
      let runs = 0;
      await txn.transaction(async (t) => {
        const head = 1000 + step * runs++;
        for (let i = 0; i < size; i++) await t.delete(`queue${size}/${head + i}`);
        if (runs < 30) await txn.put(`queue${size}/${head}`, "taken");
      });
      assert.is(runs, 30);
    }));
}

test.run();
