import * as assert from "uvu/assert";
import { MonotonicClock } from "../../../client/node/clock.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime: the client's clock");

test("no sleep sets a timer of which Node would warn", async () => {
  const delays: number[] = [];
  const noting = (wake: () => void, ms: number): NodeJS.Timeout => {
    delays.push(ms);
    return setTimeout(wake, 0);
  };
  const clock = new MonotonicClock({
    setTimeout: noting as unknown as typeof setTimeout,
    clearTimeout,
    performance,
  });
  for (const ms of [-Infinity, -0.01, 5, Infinity]) await clock.sleep(ms, undefined);
  assert.equal(delays, [0, 0, 5, 2 ** 31 - 1]);
});

test.run();
