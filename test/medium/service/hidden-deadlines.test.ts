/** Admission for callers that leave unnoticed, as those of client-go do. */
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { type ModelCall, ModelStore, mutations } from "../../../sim/parts/admission/model.ts";

const test = suite("service/hidden-deadlines");

const served = (calls: ModelCall[]) => calls.filter((call) => call.isServed).length;
const repeated = (calls: ModelCall[]) => calls.filter((call) => call.repeats > 0).length;

function connected() {
  const store = new ModelStore(20);
  store.latencyMs = 100;
  return { store, queues: Array.from({ length: 4 }, () => store.connect()) };
}

for (const method of ["KvScan", "KvPrewrite", "RawPut"] as const) {
  test(`successes of ${method} stay near the capacity, and a long deadline is met`, () => {
    for (const [load, hiddenMs] of [
      [2, 1000],
      [5, 500],
      [3, 3000],
    ] as const) {
      const { store, queues } = connected();
      const spec = { method, hiddenMs };
      store.offer(queues, spec, load, 1500 + 2 * hiddenMs);
      const long = store.burst(queues[0]!, { method, hiddenMs: 20_000 }, 3);
      const spike = store.offer(queues, spec, load, 5000);
      store.offer(queues, spec, load, hiddenMs);
      store.offer(queues, spec, 0.5, 2 * hiddenMs);
      const later = store.offer(queues, spec, 0.5, 500);
      store.run(1000);
      const share = served(spike) / 5 / store.capacity(spec);
      assert.ok(share >= 0.8, `successes are ${share} of the capacity at ${load} times that`);
      assert.equal([served(long), served(later)], [long.length, later.length]);
    }
  });
}

test("callers that all wait are served in order, and none is refused", () => {
  const { store, queues } = connected();
  const calls = store.offer(queues, { method: "KvGet", hiddenMs: 4500 }, 2, 4000);
  store.run(5000);
  assert.is(served(calls), calls.length);
  assert.is(store.admission.statistics().refused.overload, 0);
  assert.ok(repeated(calls) > 0 && repeated(calls) < calls.length / 50);
});

test("no request of a single burst is repeated", () => {
  const { store, queues } = connected();
  const calls = store.burst(queues[0]!, { method: "KvGet", hiddenMs: 4000 }, 2000);
  store.run(4000);
  assert.equal([served(calls), repeated(calls)], [calls.length, 0]);
});

test("with an assumed deadline no request starts later, and finishing work is not dropped", () => {
  const store = new ModelStore(20, { ranks: true, assumedDeadlineMs: 1000 });
  const queue = store.connect();
  const spec = { method: "KvPrewrite", hiddenMs: 1000 } as const;
  const spike = store.offer([queue], spec, 3, 4000);
  assert.ok(served(spike) >= 0.8 * 3 * store.capacity(spec));
  assert.ok(
    spike.every(({ startedMs = 0, leavesMs, isStale }) => startedMs < leavesMs && !isStale),
  );
  const fields = { forUpdateTs: 1n, mutations: mutations(200) };
  const finishing = store.burst(queue, { ...spec, fields, hiddenMs: 20_000 }, 20);
  store.run(5000);
  assert.equal([served(finishing), repeated(finishing)], [20, 0]);
});

test.run();
