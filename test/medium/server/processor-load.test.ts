import * as assert from "uvu/assert";
import { DEFAULT_LOAD } from "../../../engine/store/defaults.ts";
import { busyTime } from "../../../server/node/processor-load.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/processor-load");

test("waiting for a processor saturates a thread only if it has much work", () => {
  assert.ok(busyTime(0.3, 0.95) < DEFAULT_LOAD.saturation);
  assert.ok(busyTime(0.6, 0.95) > DEFAULT_LOAD.saturation);
  assert.is(busyTime(0.6, 0.6), 0.6);
  assert.is(busyTime(0.9, 0), 0.9, "only Linux tells how long a thread was runnable");
});

test.run();
