import { setImmediate as turn } from "node:timers/promises";
import * as assert from "uvu/assert";
import { createDriver, type Driver } from "../../../runtime/driver.ts";
import { suite } from "../../harness.ts";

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

/** Its state says whether grouped inputs are held: "sync" sets that, and "synced" clears it. */
function groupingDriver(steps: string[], maxMs: number): Driver<boolean, string> {
  return createDriver<boolean, string, never>({
    machine: {
      step(state, _now, inputs) {
        steps.push(inputs.join());
        const isBusy = inputs.includes("sync") || (state && !inputs.includes("synced"));
        return { state: isBusy, effects: [] };
      },
    },
    state: false,
    effects: [],
    perform: () => undefined,
    tick: "tick",
    tickMs: 1000,
    grouping: { holds: (isBusy, count) => isBusy && count < 3, maxMs },
    failed: (error) => steps.push(`failed ${String(error)}`),
  });
}

test("grouped inputs wait in order while the machine is busy, and others pass them", async () => {
  const steps: string[] = [];
  const driver = groupingDriver(steps, 60_000);
  driver.pushGrouped("sync");
  await turn();
  driver.pushGrouped("a");
  driver.push("read");
  await turn();
  driver.pushGrouped("b");
  await turn();
  assert.equal(steps, ["sync", "read"]);
  driver.push("synced");
  await turn();
  assert.equal(steps, ["sync", "read", "synced", "a,b"]);
});

test("grouped inputs go when there are enough of them", async () => {
  const steps: string[] = [];
  const driver = groupingDriver(steps, 60_000);
  driver.push("sync");
  await turn();
  for (const input of ["a", "b", "c", "d"]) driver.pushGrouped(input);
  await turn();
  assert.equal(steps, ["sync", "a,b,c"]);
  driver.stop();
});

test("a machine that stays busy gets each group after the time limit", async () => {
  const steps: string[] = [];
  const driver = groupingDriver(steps, 1);
  driver.push("sync");
  await turn();
  for (const input of ["a", "b"]) {
    driver.pushGrouped(input);
    while (steps.at(-1) !== input) await turn();
  }
  assert.equal(steps, ["sync", "a", "b"]);
});

test.run();
