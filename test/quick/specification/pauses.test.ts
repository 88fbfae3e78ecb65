import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { Pauses } from "../../rig/specification/pauses.ts";

const test = suite("specification: pauses");

test("waiting, computing and earlier pauses do not excuse a slow call", () => {
  let [nowMs, cpuMs] = [0, 0];
  const pauses = new Pauses(
    () => nowMs,
    () => cpuMs,
  );
  pauses.stop();
  for (; nowMs < 10_000; nowMs += 50) assert.is(pauses.since(0), 0);
  [nowMs, cpuMs] = [20_000, 10_000];
  assert.is(pauses.since(0), 0);
  nowMs += 7050;
  assert.equal(
    [0, nowMs - 1000, nowMs].map((ms) => pauses.since(ms)),
    [7000, 1000, 0],
  );
});

test.run();
