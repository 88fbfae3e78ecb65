import { Readable } from "node:stream";
import timers from "node:timers";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { type Snapshot } from "rutile/client";
import { simulate, type SimulatedProcess, type Simulation } from "rutile/sim";
import { warningsOf } from "../../rig/client/schema-support.ts";
import { suite } from "../../harness.ts";
import { failureOf, SMALL } from "../../rig/proptest/programs.ts";
import { detailsOf } from "../../rig/proptest/run-details.ts";

const test = suite("simulation/background");

const cause = new Error("two workers hold the lease");
const fail = (): never => {
  throw cause;
};

const UNCAUGHT: Readonly<Record<string, (simulation: Simulation) => unknown>> = {
  "a process": ({ process }) => process(({ sleep }) => sleep(10).then(fail), { restart: true }),
  "processes that are awaited later": ({ process }) => Promise.all([process(fail), process(fail)]),
  "a timer": () => setTimeout(fail, 10),
  "an asynchronous interval": () => setInterval(() => void Promise.reject(cause), 10),
  "a transaction that is not awaited": ({ txn }) => txn.transaction(fail),
  "a tick": () => process.nextTick(fail),
  "a microtask": () => queueMicrotask(fail),
  "a stream": () => new Readable().destroy(cause),
  "a process whose starter was killed": ({ process, sleep }) =>
    process(async () => {
      void process((own) => own.sleep(10).then(fail));
      await sleep(1000);
    }).kill(),
};

for (const [name, start] of Object.entries(UNCAUGHT)) {
  test(`an error in ${name} fails the run`, async () => {
    const body = (simulation: Simulation): Promise<void> => {
      start(simulation);
      return simulation.sleep(100);
    };
    const failure = await failureOf(body, { ...SMALL, ambient: "simulate" });
    assert.is(failure.cause, cause);
    assert.match(failure.message, /^two workers hold the lease\n.*nothing has caught.*"seed":7/s);
    if (name === "a process") assert.is((await failure.shrink({ runs: 3 })).cause, cause);
  });
}

test("an uncaught exception also fails the run if real timers are refused", async () => {
  for (const name of ["a tick", "a stream"]) {
    const body = (simulation: Simulation): Promise<void> => {
      UNCAUGHT[name]!(simulation);
      return simulation.sleep(100);
    };
    assert.is((await failureOf(body, SMALL)).cause, cause);
  }
});

test("setImmediate is still refused after the exception of a crashed process", async () => {
  const body = async (simulation: Simulation): Promise<void> => {
    simulation.process(async () => process.nextTick(fail)).kill();
    await simulation.sleep(100);
    timers.setImmediate(() => undefined);
  };
  assert.match((await failureOf(body, SMALL)).message, /^setImmediate\(\) at .*background/);
});

test("an error after the end neither fails the run nor hides the program's own", async () => {
  await simulate(async ({ sleep }) => void sleep(1).then(fail), SMALL);
  const own = new Error("own");
  const body = ({ sleep }: Simulation): Promise<never> => {
    void sleep(1).then(fail);
    void Promise.reject(cause);
    return Promise.reject(own);
  };
  assert.is((await failureOf(body, SMALL)).cause, own);
});

test("an error in the last turn of the program or of its invariant fails the run", async () => {
  const leave = async (): Promise<void> => void Promise.reject(cause);
  const put = ({ txn }: Simulation): Promise<void> => txn.put("k", "v");
  assert.is((await failureOf(leave, SMALL)).cause, cause);
  assert.is((await failureOf((sim) => put(sim).then(leave), SMALL)).cause, cause);
  assert.is((await failureOf(put, { ...SMALL, invariant: leave })).cause, cause);
});

test("a shared mock finishes the request of a caller that crashes", async () => {
  await simulate(async ({ process, sleep }) => {
    const served: string[] = [];
    let last = Promise.resolve(0);
    const send = (mail: string) =>
      (last = last.then(() => sleep(50)).then(() => served.push(mail)));
    const worker = process(() =>
      send("first")
        .then(() => sleep(1))
        .then(() => send("never")),
    );
    await sleep(25);
    worker.kill();
    await process(() => send("second"));
    await sleep(500);
    assert.equal(served, ["first", "second"]);
  }, SMALL);
});

test("a shared mock that a crash has stopped is named, with the remedy", async () => {
  const messageOf = async (killMs: number, waitMs: number): Promise<string> => {
    const body = async ({ process, sleep }: Simulation): Promise<void> => {
      let last = Promise.resolve();
      const send = (): Promise<void> => (last = last.then(() => sleep(25)).then(() => sleep(25)));
      const worker = process((own) => send().then(() => own.sleep(100)));
      await sleep(killMs);
      worker.kill();
      await Promise.all([send(), sleep(waitMs)]);
    };
    return (await failureOf(body, { ...SMALL, limitMs: 500 })).message;
  };
  const hint = /process 2 has crashed, .* sleep\(\) of process 1.* loop of the first process/;
  assert.match(await messageOf(10, 1), hint);
  assert.match(await messageOf(10, 1000), hint);
  assert.not.match(await messageOf(60, 1000), hint);
  const asserting = async ({ process, sleep }: Simulation): Promise<void> => {
    const worker = process(() => sleep(25).then(() => sleep(25)));
    await sleep(10);
    worker.kill();
    await sleep(100).then(fail);
  };
  assert.match((await failureOf(asserting, SMALL)).message, hint);
  const writing = (simulation: Simulation): Promise<unknown> =>
    asserting(simulation).catch(() => simulation.txn.put("a", "1"));
  assert.match((await failureOf(writing, { ...SMALL, invariant: fail })).message, hint);
});

test("an error that the program catches does not fail the run", async () => {
  const { value } = await simulate(({ process }) => process(fail).catch(() => "caught"), SMALL);
  assert.is(value, "caught");
});

test("an error outside the simulation still reaches Node's handlers", async () => {
  const running = simulate(({ sleep }) => sleep(100), SMALL);
  const others = process.listeners("unhandledRejection");
  process.removeAllListeners("unhandledRejection");
  const heard = new Promise((resolve) => process.once("unhandledRejection", resolve));
  void Promise.reject(cause);
  assert.is(await heard, cause);
  for (const listener of others) process.on("unhandledRejection", listener);
  await running;
});

test("a killed process does not go on with the clock or the clients of another", async () => {
  await simulate(async ({ process, sleep, txn, raw }) => {
    const locking = (): Promise<void> =>
      txn.transaction((t) => t.put("k", "v").then(() => sleep(50)), { pessimistic: true });
    const sleeping = (): Promise<void> => sleep(50);
    for (const mock of [sleeping, () => txn.put("k", "v"), () => raw.get("r"), locking]) {
      let calls = 0;
      const worker = process(async () => {
        for (; ; calls++) await mock();
      });
      await sleep(75);
      worker.kill();
      const before = calls;
      await sleep(200);
      assert.equal([calls > 0, calls], [true, before + Number(mock === sleeping)]);
      await txn.put("k", "its locks expire");
    }
  }, SMALL);
});

test("ticks and streams in memory are not the real world", async () => {
  const { value } = await simulate(async ({ txn }) => {
    await new Promise((resolve) => process.nextTick(resolve));
    await txn.put("row", "x");
    return await Readable.from(txn.scan()).toArray();
  }, SMALL);
  assert.is(value.length, 1);
});

test("fc.pre skips the input", async () => {
  const property = fc.property(fc.boolean(), async (isWanted) => {
    await simulate(async () => fc.pre(isWanted), SMALL);
  });
  const { failed, numSkips } = await detailsOf(property, {
    numRuns: 1,
    examples: [[false], [true]],
  });
  assert.equal([failed, numSkips], [false, 1]);
});

test("a snapshot of an earlier simulation is named, even if the program swallows the error", async () => {
  let snapshot: Snapshot | undefined;
  const body = async ({ txn }: Simulation): Promise<unknown> =>
    (snapshot ??= await txn.snapshot()).get("a").catch(String);
  await simulate(body, SMALL);
  const { message } = await failureOf(body, SMALL);
  assert.match(message, /^the call at .*background\.test.* snapshot, .* of an earlier simulation/);
});

test("the sleep of an earlier simulation is named", async () => {
  const { value: sleep } = await simulate(async (earlier) => earlier.sleep, SMALL);
  assert.match((await failureOf(() => sleep(1), SMALL)).message, "of an earlier simulation");
});

test("a function that returns as soon as it has started a process gets a warning", async () => {
  const worker = ({ sleep }: SimulatedProcess): Promise<void> => sleep(1000).then(fail);
  const warningsWith = (body: (simulation: Simulation) => Promise<unknown>): Promise<string[]> =>
    warningsOf(() => simulate(body, SMALL));
  const leaving = ({ process, sleep }: Simulation): Promise<void> => {
    void process(worker);
    return sleep(10);
  };
  assert.equal(await warningsWith(leaving), []);
  assert.equal(await warningsWith(({ process }) => process(() => Promise.resolve())), []);
  const warnings = await warningsWith(({ process }) => Promise.resolve([process(worker)]));
  assert.match(String(warnings), "returned as soon as it had started a process");
});

test.run();
