import * as assert from "uvu/assert";
import { DEFAULT_LOAD } from "../../../engine/store/defaults.ts";
import { IdleCores, readIdleMs } from "../../../server/node/idle-cores.ts";
import { busyTime } from "../../../server/node/processor-load.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/processor-load");

test("waiting for a processor saturates a thread only if it has much work", () => {
  assert.ok(busyTime(0.3, 0.95) < DEFAULT_LOAD.saturation);
  assert.ok(busyTime(0.6, 0.95) > DEFAULT_LOAD.saturation);
  assert.is(busyTime(0.6, 0.6), 0.6);
  assert.is(busyTime(0.9, 0), 0.9, "only Linux tells how long a thread was runnable");
});

test("idle cores count only as far as the process may use them", () => {
  const stateOf = (usable: number, idle: number, own: number, mayAddStores = true, wait = 0.5) => {
    let now = 0;
    const read = () => ({
      now,
      idle: idle * now,
      own: own * now,
      running: now / 2,
      queued: (wait * now) / 2,
    });
    const cores = new IdleCores(mayAddStores, usable, read);
    assert.is(cores.state((now = 1000)), undefined, "the first window has not ended");
    return cores.state((now = 10_000));
  };
  assert.is(stateOf(8, 6.8, 1.2), "unused");
  assert.is(stateOf(8, 6.8, 1.2, false), undefined);
  assert.is(stateOf(2, 0.3, 0.4), "scarce");
  assert.is(stateOf(8, 0, 0.4, true, 0.05), undefined, "other work yields to the store");
  assert.is(stateOf(1, 60, 1), "scarce", "a container on an idle machine");
  assert.is(stateOf(1, 0.45, 0.55), undefined, "a follower on a machine of its own");
  assert.is(stateOf(8, NaN, 1), undefined, "only Linux tells");
});

test("only the cores of the process's cpuset count as idle", () => {
  const cores = [0, 1, 2, 3, 4].map((core) => `cpu${core} 9 9 9 ${10 ** core} 0 9\n`);
  const files: Record<string, string> = {
    "/proc/self/status": "Cpus_allowed:\t16\nCpus_allowed_list:\t1-2,4\n",
    "/proc/stat": `cpu  9 9 9 11111 0 9\n${cores.join("")}`,
  };
  assert.is(
    readIdleMs((path) => files[path]),
    101_100,
  );
  assert.ok(Number.isNaN(readIdleMs(() => undefined)));
});

test.run();
