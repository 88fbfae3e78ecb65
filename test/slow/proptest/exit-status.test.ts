/** Plain scripts, whose exit status is the only result of their test. */
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { runNode } from "../../rig/docs/examples.ts";
import { suite } from "../../harness.ts";
import { SMALL } from "../../rig/proptest/programs.ts";
import { project } from "../../rig/proptest/project.ts";

const test = suite("simulation/exit-status");

function runScript(text: string, before = "") {
  const url = project({
    "main.mjs": `${before}
      const { simulate } = await import(${JSON.stringify(import.meta.resolve("rutile/sim"))});
      const run = (body) => simulate(body, ${JSON.stringify(SMALL)});
      ${text}`,
  });
  return runNode(dirname(fileURLToPath(url)), ["main.mjs"]);
}

test("the handlers of a service do not hide the failure of its test", async () => {
  const { status, output } = await runScript(`
    const events = ["exit", "beforeExit", "uncaughtException", "unhandledRejection", "SIGTERM"];
    const stop = (event) => { console.log("got " + event); process.exitCode = 0; process.exit(0); };
    void run(async (sim) => {
      await sim.process(async () => {
        for (const one of events) process.on(one, () => stop(one));
      });
      throw new Error("a room is missing");
    });`);
  assert.match(output, "a room is missing");
  assert.equal([status, output.match(/^got .*/gm)], [1, ["got exit"]]);
});

test("a module that has kept exit and kill ends only its simulated process", async () => {
  const { status, output } = await runScript(
    `process.on("exit", (status) => console.log("real exit " + status));
    const { value } = await run(async (sim) => [
      await sim.process(async () => exit(0)),
      await sim.process(async () => exit(3)).catch(String),
      await sim.process(async () => kill(process.pid)).catch(String),
    ]);
    process.nextTick(() => console.log(value.join()));`,
    "const { exit, kill } = process;",
  );
  const ends = ["3 has ended with process.exit(3)", "4 has ended with process.kill() with SIGTERM"];
  const expected = `${ends.map((end) => `,Error: process ${end}`).join("")}\nreal exit 0`;
  assert.equal([status, output], [0, expected]);
});

test("a listener from before the run handles a signal, and ends only the sender", async () => {
  const { status, output } = await runScript(
    `const send = (signal) => async ({ txn }) => {
      process.kill(process.pid, signal);
      await txn.put("k", "v");
      return "went on";
    };
    const { value } = await run(async (sim) => [
      await sim.process(send("SIGHUP")),
      await sim.process(send("SIGTERM")).catch(String),
    ]);
    console.log(value.join());`,
    `process.on("SIGHUP", () => console.log("reloads"));
    process.on("SIGTERM", () => process.exit(7));`,
  );
  const expected = "reloads\nwent on,Error: process 3 has ended with process.exit(7)";
  assert.equal([status, output], [0, expected]);
});

test("code outside the run that waits for a signal ends only the sender", async () => {
  const { status, output } = await runScript(
    `const { value } = await run((sim) =>
      sim.process(async ({ sleep }) => {
        process.kill(process.pid, "SIGTERM");
        await sleep(1000);
        return "went on";
      }),
    );
    console.log("the sender returned " + value);
    process.exit(0);
    console.log("survived");`,
    `import { once } from "node:events";
    void once(process, "SIGTERM").then(() => process.exit(0));`,
  );
  assert.equal([status, output], [0, "the sender returned undefined"]);
});

test("a real signal ends the test although simulated code listens for it", async () => {
  const { status, output } = await runScript(`
    let listens;
    void new Promise((resolve) => (listens = resolve))
      .then(() => process.kill(process.pid, "SIGINT"));
    await run(async (sim) => {
      await sim.process(async () => void process.on("SIGINT", () => process.exit(0)));
      listens();
      await sim.sleep(10_000);
    });
    console.log("survived");`);
  assert.equal([status === 0, output], [false, ""]);
});

test("a mock of exit from before the import gets its calls", async () => {
  const { output } = await runScript(
    `await run(async () => process.exit(4));
    console.log(process.exit.mock.calls[0].arguments.join());`,
    `import { mock } from "node:test"; mock.method(process, "exit", () => undefined);`,
  );
  assert.match(output, /^4$/m);
});

test.run();
