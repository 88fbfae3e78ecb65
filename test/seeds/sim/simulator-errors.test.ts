import { spawnSync } from "node:child_process";
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { assert as ensure } from "../../../engine/base/assert.ts";
import { calm } from "../../../scenarios/calm.ts";
import { noteCall } from "../../../sim/checkers/authors.ts";
import { violated } from "../../../sim/checkers/verdict.ts";
import { MESSAGE_SENT, STORE_STEPPED } from "../../../sim/kernel/events.ts";
import { guarded } from "../../../sim/kernel/machines/machine.ts";
import { emit, eventType, on } from "../../../sim/kernel/run-state.ts";
import type { World } from "../../../sim/kernel/world.ts";
import { runSeed } from "../../../sim/run.ts";
import { asyncClient } from "../../../sim/workloads/async-client.ts";
import { suite } from "../../harness.ts";

const test = suite("sim/simulator-errors");

/** Runs `start` in a calm run. Returns the violation, or the error that rejects the run. */
function reportOf(start: (world: World) => unknown): Promise<string> {
  const driver = {
    nodes: 1,
    drain: () => drain(),
    start: async (world: World) => void start(world),
    finish: () => Promise.resolve(),
    isStalled: () => false,
    close: () => undefined,
  };
  return runSeed({ ...calm, safetyMs: 500, driver: () => driver }, "1", drain).then(
    ({ violation }) => `${violation?.check}: ${violation?.text}`,
    String,
  );
}

const fail = (): void => ensure(false, "the model is wrong");
const startClient = (world: World, body: () => void): void =>
  asyncClient(world, world.servers.length, "client", async () => body()).start();
const SIMULATOR = /^SimulatorError: a bug in the simulator: /;

test("an exception of a listener during a step rejects the run", async () => {
  const report = await reportOf((world) => on(world, STORE_STEPPED, fail));
  assert.match(report, SIMULATOR);
  assert.match(report, "the model is wrong");
});

test("a client that catches a listener's exception does not hide it", async () => {
  const event = eventType<[]>();
  const report = await reportOf((world) => {
    on(world, event, fail);
    startClient(world, () => assert.throws(() => emit(world, event)));
  });
  assert.match(report, SIMULATOR);
});

test("an exception of a checker that a client or a server calls rejects the run", async () => {
  const check = (): void => noteCall(new Map(), "client", undefined as never);
  assert.match(await reportOf((world) => startClient(world, check)), SIMULATOR);
  assert.match(await reportOf((world) => guarded(world, world.stores[0]!, check)), SIMULATOR);
});

test("an exception of the engine or the client library is still a violation", async () => {
  assert.match(
    await reportOf((world) => guarded(world, world.stores[0]!, fail)),
    /^assertions: store 1: an assertion failed/,
  );
  assert.match(await reportOf((world) => startClient(world, fail)), /^assertions: client threw/);
});

test("the bundle, which has no paths of modules, tells the two apart too", () => {
  const outputIfThrows = (name: string): string => {
    const hook = `(url, context, next) => {
      const loaded = next(url, context);
      if (!url.includes("/bundle/")) return loaded;
      const source = String(loaded.source).replace(/^function ${name}[(].*{$/m, "$& null.broken;");
      return { ...loaded, source };
    }`;
    const bundled = new URL("../../../bundle/sim.js", import.meta.url);
    const program = `(await import("node:module")).registerHooks({ load: ${hook} });
      await (await import(${JSON.stringify(bundled)})).sim(["bank"]);`;
    const { stdout, stderr } = spawnSync(process.execPath, ["--input-type=module", "-e", program]);
    return `${String(stdout)}${String(stderr)}`;
  };
  assert.match(outputIfThrows("rawKeysOf"), /a bug in the simulator: .*broken/);
  assert.match(outputIfThrows("tickWakeQueue"), /the engine threw: .*broken/);
});

test("an exception of a checker in a part rejects the run", async () => {
  const part = (): never => noteCall(new Map(), "client", undefined as never) as never;
  assert.match(await runSeed({ ...calm, part }, "1", drain).then(() => "", String), SIMULATOR);
});

test("an exception of an encoder that a checker runs is a violation", async () => {
  const report = await reportOf((world) => {
    Object.assign(world.knobs, { featureLevel: 11 });
    emit(world, MESSAGE_SENT, world.stores[0]!, fail as () => never);
  });
  assert.match(report, /^assertions: store 1: an assertion failed/);
});

test("a violation stays the verdict if a listener then throws", async () => {
  const report = await reportOf((world) => {
    on(world, STORE_STEPPED, () => violated(world, "answers", "wrong", {}));
    on(world, STORE_STEPPED, fail);
  });
  assert.is(report, "answers: wrong");
});

test.run();
