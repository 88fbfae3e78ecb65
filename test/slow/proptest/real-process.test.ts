import { realpathSync } from "node:fs";
import { tmpdir } from "node:os";
import { exit } from "node:process";
import { setImmediate } from "node:timers/promises";
import * as assert from "uvu/assert";
import { simulate, type Simulation } from "rutile/sim";
import { suite } from "../../harness.ts";
import { failureOf, SMALL } from "../../rig/proptest/programs.ts";
import { project } from "../../rig/proptest/project.ts";

const test = suite("simulation/real-process");

/** Other test files share this process, and their listeners would handle the test's signal. */
function testWithSignal(title: string, body: () => Promise<void>): void {
  test(title, async () => {
    const others = process.listeners("SIGTERM");
    process.removeAllListeners("SIGTERM");
    try {
      await body();
    } finally {
      for (const listener of others) process.on("SIGTERM", listener);
    }
  });
}

const script = (text: string): URL =>
  project({
    "main.mjs": `import { connectTxn } from "rutile/client";
      const { client } = connectTxn("127.0.0.1:2379");
      ${text}`,
  });
const read = async ({ txn }: Simulation, key: string): Promise<string> =>
  new TextDecoder().decode(await txn.get(key));

test("an exit ends only its process, and the checks after it run", async () => {
  const seed = script(`await client.put("rooms", "2");
    try { process.exit(0); } catch { await client.put("rooms", "caught"); }`);
  const { message } = await failureOf(async (sim) => {
    assert.is(await sim.process(({ load }) => load(seed)), undefined);
    await sim.sleep(1000);
    throw new Error(`there are ${await read(sim, "rooms")} rooms`);
  }, SMALL);
  assert.match(message, /^there are 2 rooms\n[^]*process 2 exits/);
});

const ENDS: readonly (readonly [call: string, end: () => unknown])[] = [
  ["process.exit(3)", () => process.exit(3)],
  ["process.exit(1)", () => exit(1)],
  ["process.abort()", () => process.abort()],
  ["process.kill() with SIGTERM", () => process.kill(process.pid)],
  ["process.kill() with SIGKILL", () => process.kill(process.pid, 9)],
];

testWithSignal("any other end rejects, or restarts the process", async () => {
  const { value } = await simulate(async (sim) => {
    const errors = [];
    for (const [, end] of ENDS) errors.push(await sim.process(async () => end()).catch(String));
    let starts = 0;
    const restarted = async () => (++starts < 3 ? process.exit(1) : starts);
    return [errors, await sim.process(restarted, { restart: true })];
  }, SMALL);
  const errors = ENDS.map(([call], i) => `Error: process ${i + 2} has ended with ${call}`);
  assert.equal(value, [errors, 3]);
});

testWithSignal(
  "an end of the first process fails the run, even if the code catches it",
  async () => {
    for (const [call, end] of [["process.exit(0)", () => process.exit(0)] as const, ENDS[3]!]) {
      const { message } = await failureOf(async () => {
        await Promise.resolve().then(end).catch(String);
      }, SMALL);
      assert.match(message, /^the call at .*real-process\.test\..s:\d+/);
      assert.match(message, `ends process 1 with ${call}, so the checks after it would never run`);
    }
  },
);

test("a script may exit after it has been loaded", async () => {
  const run = (status: number) => async (sim: Simulation) => {
    const url = script(`client.put("k", "1").then(() => {
      void client.get("k").then(() => client.put("k", "2"));
      process.exitCode = ${status};
      process.exit();
    });`);
    await sim.process(({ load }) => load(url));
    await sim.sleep(1000);
    return read(sim, "k");
  };
  assert.is((await simulate(run(0), SMALL)).value, "1");
  assert.match((await failureOf(run(2), SMALL)).message, /^process 2 has ended with .*exit\(2\)/);
});

test("loaded modules have their listeners called", async () => {
  const url = script(`import { seen, forever } from "test";
    process.on("exit", (status) => { seen.push(status); process.exit(0); });
    process.on("SIGTERM", (signal) => client.put("k", signal).then(() => process.exit(5)));
    seen.push(process.kill(process.pid, 0), process.kill(process.pid, "SIGTERM"));
    await forever;`);
  const seen: unknown[] = [];
  const shared = { test: { seen, forever: new Promise(() => undefined) } };
  await simulate(async (sim) => {
    await sim.process(({ load }) => load(url, { shared }));
    seen.push(await read(sim, "k"));
  }, SMALL);
  assert.equal(seen, [true, true, 5, "SIGTERM"]);
});

test("code that wakes after its simulation cannot exit", async () => {
  let wake = (): void => undefined;
  let hasWoken = false;
  const woken = new Promise<void>((resolve) => (wake = resolve));
  await simulate(async () => {
    void woken.then(() => (hasWoken = true)).then(() => process.exit(1));
  }, SMALL);
  wake();
  await setImmediate();
  assert.ok(hasWoken);
});

test("the real process is as before after a run", async () => {
  const state = () => [process.cwd(), process.umask(), process.exitCode];
  process.exitCode = 7;
  const before = state();
  const { value } = await simulate(async () => {
    for (const folder of ["..", tmpdir()]) process.chdir(folder);
    for (const mask of [0o077, 0o007]) process.umask(mask);
    process.exitCode = 0;
    return realpathSync(".");
  }, SMALL);
  const after = state();
  process.exitCode = undefined;
  assert.equal([value, after], [realpathSync(tmpdir()), before]);
});

test("the exit code of one process is not that of later ones, or of the test", async () => {
  const failing = async () => ((process.exitCode = 2), process.exit());
  const program = async (sim: Simulation) => [
    await sim.process(failing).catch(String),
    await sim.process(async () => process.exit()),
  ];
  const values = [(await simulate(program, SMALL)).value, (await simulate(program, SMALL)).value];
  const { exitCode } = process;
  process.exitCode = undefined;
  const expected = ["Error: process 2 has ended with process.exit(2)", undefined];
  assert.equal([values, exitCode], [[expected, expected], undefined]);
});

test("an exit with a status keeps the exit code that a failed check has set", async () => {
  await simulate(async (sim) => {
    process.exitCode = 1;
    await sim.process(async () => process.exit(0));
  }, SMALL);
  const { exitCode } = process;
  process.exitCode = undefined;
  assert.is(exitCode, 1);
});

test("a monitor of uncaught errors ends with its run", async () => {
  const before = process.listenerCount("uncaughtExceptionMonitor");
  await simulate(async () => void process.on("uncaughtExceptionMonitor", () => undefined), SMALL);
  assert.is(process.listenerCount("uncaughtExceptionMonitor"), before);
});

test("a loop that catches its own exit stops", async () => {
  let turns = 0;
  const worker = async ({ sleep }: Pick<Simulation, "sleep">) => {
    while (++turns < 10_000) {
      try {
        if (turns > 1) process.exit(0);
        await sleep(1);
      } catch {
        // A worker logs the error and goes on.
      }
    }
  };
  await simulate((sim) => sim.process(worker), SMALL);
  assert.ok(turns < 1000);
});

testWithSignal(
  "a test can emit a signal to the listeners of its run, which end with it",
  async () => {
    const before = process.listenerCount("SIGTERM");
    let calls = 0;
    await simulate(async (sim) => {
      await sim.process(async () => void process.on("SIGTERM", () => (calls += 1)));
      process.emit("SIGTERM");
    }, SMALL);
    assert.equal([calls, process.listenerCount("SIGTERM")], [1, before]);
  },
);

test("a callback for uncaught errors hides none from the run", async () => {
  const { message } = await failureOf(
    async ({ sleep }) => {
      process.setUncaughtExceptionCaptureCallback(() => undefined);
      process.nextTick(() => assert.unreachable("late"));
      await sleep(100);
    },
    { ...SMALL, ambient: "simulate" },
  );
  assert.match(message, /^late/);
  assert.not.ok(process.hasUncaughtExceptionCaptureCallback());
});

test("a change that cannot be undone fails the run", async () => {
  // Windows has no such function, so the call fails there too.
  const { message } = await failureOf(async () => process.setuid!(process.getuid!()), SMALL);
  assert.match(message, /would change the test's own process with process\.setuid|not a function/);
});

test.run();
