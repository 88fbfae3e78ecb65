import { setImmediate as turn } from "node:timers/promises";
import * as assert from "uvu/assert";
import { createDriver, type Driver } from "../../runtime/driver.ts";
import { suite } from "../harness.ts";

const test = suite("runtime/driver");

/** Logs each step, and its effect from a microtask, in which a connection would be flushed. */
function loggingDriver(log: string[]): Driver<undefined, string> {
  return createDriver<undefined, string, string>({
    machine: {
      step(state, _now, inputs) {
        log.push(`step ${inputs.join()}`);
        return { state, effects: [`sent ${inputs.join()}`] };
      },
    },
    state: undefined,
    effects: [],
    perform: (effect) => queueMicrotask(() => log.push(effect)),
    tick: "tick",
    tickMs: 1000,
    failed: (error) => log.push(`failed ${String(error)}`),
  });
}

test("replies to requests that arrive after a deferred input are sent before its step", async () => {
  const log: string[] = [];
  const driver = loggingDriver(log);
  driver.defer("resume");
  driver.push("a");
  driver.push("b");
  await turn();
  assert.equal(log, ["step a,b", "sent a,b", "step resume", "sent resume"]);
});

test("all deferred inputs of a turn share one step", async () => {
  const log: string[] = [];
  const driver = loggingDriver(log);
  driver.defer("x");
  driver.defer("y");
  await turn();
  driver.defer("z");
  await turn();
  assert.equal(log, ["step x,y", "sent x,y", "step z", "sent z"]);
});

test("a stopped driver drops deferred inputs", async () => {
  const log: string[] = [];
  const driver = loggingDriver(log);
  driver.defer("resume");
  driver.stop();
  await turn();
  assert.equal(log, []);
});

test.run();
