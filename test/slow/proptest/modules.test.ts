import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import * as assert from "uvu/assert";
import { ClientError, simulate, type SimulatedProcess, type Simulation } from "rutile/sim";
import { suite } from "../../harness.ts";
import { failureOf, SMALL } from "../../rig/proptest/programs.ts";
import { project } from "../../rig/proptest/project.ts";

const test = suite("the modules of a process");

interface Service {
  readonly run: (...args: unknown[]) => unknown;
}

const COUNTERS = project({
  "main.mjs": `import next from "counter"; let own = 0; globalThis.calls ??= 0;
    export const run = () => [++own, next(), ++calls].join("");`,
  "node_modules/counter/index.js": `let count = 0; module.exports = () => ++count;`,
});
const count = async ({ load }: SimulatedProcess): Promise<unknown> =>
  (await load<Service>(COUNTERS)).run();

test("modules, packages and globals last from the start of a process until its crash", async () => {
  const program = async (sim: Simulation): Promise<unknown[]> => {
    const seen = [await count(sim), await sim.process(count), await sim.process(() => count(sim))];
    const serve = async (own: SimulatedProcess): Promise<void> => {
      seen.push(await count(own), await count(own));
      await own.sleep(100);
    };
    const server = sim.process(serve, { restart: true });
    await sim.sleep(50);
    server.kill();
    await server;
    return seen;
  };
  const options = {
    ...SMALL,
    setup: async (sim: Simulation) => {
      await count(sim);
    },
  };
  const first = await simulate(program, options);
  assert.equal(first.value, ["222", "111", "111", "111", "222", "111", "222"]);
  assert.equal(await simulate(program, options), first);
  assert.not.ok("calls" in globalThis);
});

test("a module's flag hides a race with import(), and not with load()", async () => {
  const url = project({
    "job.mjs": `let running = false;
      export async function run(txn) {
        if (running) return 0;
        running = true;
        if (await txn.get("sent")) return 0;
        await txn.put("sent", "yes");
        return 1;
      }`,
  });
  const mails = async (imported?: Service): Promise<unknown> => {
    const work = async ({ load, txn }: SimulatedProcess): Promise<unknown> =>
      (imported ?? (await load<Service>(url))).run(txn);
    return (await simulate((sim) => Promise.all([sim.process(work), sim.process(work)]), SMALL))
      .value;
  };
  assert.equal(await mails((await import(url.href)) as Service), [1, 0]);
  assert.equal(await mails(), [1, 1]);
});

test("a module opens the simulated database while it loads, and its timers end at a crash", async () => {
  const url = project({
    "db.mjs": `import { open } from "rutile/embedded"; export { ClientError } from "rutile/client";
      const { client } = await (globalThis.db ??= open("data"));
      let ticks = 0;
      setInterval(() => client.put("ticks", String(++ticks)), 1000);`,
  });
  await simulate(
    async (sim) => {
      const worker = sim.process(async ({ load, sleep }) => {
        assert.is((await load<{ ClientError: unknown }>(url)).ClientError, ClientError);
        await sleep(10_000);
      });
      await sim.sleep(2500);
      worker.kill();
      await sim.sleep(2000);
      assert.is(new TextDecoder().decode(await sim.txn.get("ticks")), "2");
    },
    { ...SMALL, ambient: "simulate" },
  );
});

test("the option shared replaces a module for import and require, but not once it is loaded", async () => {
  const url = project({
    "main.mjs": `import { send } from "./mail.cjs"; import other from "./other.cjs";
      import "virtual:env";
      export const run = () => [send(), other.send()];`,
    "other.cjs": `module.exports = require("./mail.cjs");`,
    "mail.cjs": `exports.send = () => "real";`,
  });
  const send = (): string => "mock";
  const mail = new URL("mail.cjs", url).href;
  const run = async ({ load }: Simulation): Promise<unknown> =>
    (await load<Service>(url, { shared: { [mail]: { send }, "virtual:env": {} } })).run();
  assert.equal((await simulate((sim) => run(sim).then(() => run(sim)), SMALL)).value, [
    "mock",
    "mock",
  ]);
  const late = await failureOf((sim) => sim.load(mail).then(() => run(sim)), SMALL);
  assert.match(late.message, "already loaded");
});

test("a specifier is relative to the calling file, and wrong arguments are refused", async () => {
  const { value: kept } = await simulate(async ({ load }) => {
    assert.ok("checkout" in (await load<object>("../../rig/proptest/guide/fixed.js")));
    assert.match(await load<string>(5 as never).catch(String), "takes a specifier");
    assert.match(
      await load<string>(COUNTERS, { shared: ["a"] as never }).catch(String),
      "must map",
    );
    assert.match(
      await load<string>(COUNTERS, { shared: { "./no.js": {} } }).catch(String),
      "Cannot find",
    );
    return load;
  }, SMALL);
  assert.match(await kept<string>(COUNTERS).catch(String), "only inside a simulation");
});

test("the modules of past runs are freed, with their listeners and asynchronous storages", async () => {
  const url = project({
    "main.mjs": `import { AsyncLocalStorage } from "node:async_hooks";
      import imported from "node:process";
      export const state = new AsyncLocalStorage();
      state.run(1, () => {});
      process.on("SIGTERM", () => state);
      imported.once("exit", () => state);
      (global.states ??= []).push(state);`,
  });
  const states: WeakRef<object>[] = [];
  const serve = async ({ load }: SimulatedProcess): Promise<number> =>
    states.push(new WeakRef((await load<{ state: object }>(url)).state));
  for (let i = 0; i < 10; i++) await simulate((sim) => sim.process(serve), SMALL);
  await setImmediate();
  setFlagsFromString("--expose-gc");
  (runInNewContext("gc") as () => void)();
  // V8's caches may keep the first and the last.
  assert.ok(states.filter((one) => one.deref() !== undefined).length <= 2);
});

test.run();
