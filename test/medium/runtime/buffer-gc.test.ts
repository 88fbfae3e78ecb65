import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { bufferCollector, nextCheckMs } from "../../../runtime/jobs/buffer-gc.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/buffer-gc");

const SLACK = 10;

test("young collections bound the garbage, and each follows a growth by the slack", async () => {
  const anySteps = fc.array(fc.record({ kept: fc.nat(8), dropped: fc.nat(8) }), { size: "medium" });
  const isBounded = fc.property(anySteps, (steps) => {
    let [live, garbage, allocated, collections] = [100, 0, 0, 0];
    const check = bufferCollector(SLACK, {
      bufferBytes: () => live + garbage,
      collect: (options) => {
        assert.equal(options, { type: "minor" });
        garbage = 0;
        collections += 1;
      },
    });
    check();
    for (const { kept, dropped } of steps) {
      live += kept;
      garbage += dropped;
      allocated += kept + dropped;
      check();
      // What a collection has left shows only at the next check, one step later.
      assert.ok(garbage < SLACK + 8, `${garbage} bytes of garbage`);
    }
    assert.ok(collections <= allocated / SLACK);
  });
  await fc.assert(isBounded);
});

test("checks become rare while buffers are steady, and frequent as soon as they change", () => {
  let waitMs = 25;
  for (let i = 0; i < 10; i++) waitMs = nextCheckMs(waitMs, 1000);
  assert.is(waitMs, 800);
  for (const growth of [4 << 20, -4 << 20]) assert.is(nextCheckMs(waitMs, growth), 25);
});

test.run();
