import { readFile as readWith, statSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { ServerResponse } from "node:http";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import * as assert from "uvu/assert";
import { connectRaw, connectTxn } from "rutile/client";
import { open } from "rutile/embedded";
import { simulate, type SimulatedProcess } from "rutile/sim";
import { suite } from "../../harness.ts";
import { CALM, failureOf } from "../../rig/proptest/programs.ts";

const test = suite("simulation/outside");

const file = fileURLToPath(import.meta.url);
/** No trap sees calls of what was taken before. */
const realSleep = promisify(setTimeout);

const REAL: readonly (readonly [name: string, wait: () => Promise<unknown>])[] = [
  ["readFile", () => readFile(file)],
  ["setTimeout", () => realSleep(1)],
];

for (const [name, wait] of REAL) {
  test(`code that waits for ${name} is caught by the line`, async () => {
    const failure = await failureOf(async () => wait());
    assert.ok(failure.message.startsWith(`${name}() at ${file}:`), failure.message);
    assert.match(failure.message, /: the code waits for it, and the real world is not part/);
  });

  test(`so is one of several processes that waits for ${name}`, async () => {
    const work = async ({ txn, name: own }: SimulatedProcess): Promise<void> => {
      for (let i = 0; i < 100; i++) {
        await txn.transaction((t) => t.put(own, String(i)));
        if (i === 3) await wait();
      }
    };
    const failure = await failureOf(({ process }) => Promise.all([process(work), process(work)]));
    assert.ok(failure.message.startsWith(`${name}() at ${file}:`), failure.message);
  });
}

test("what has called back is no more than a hint for code that waits in vain", async () => {
  const failure = await failureOf(async ({ sleep }) => {
    const own = { isRead: false };
    readWith(file, () => (own.isRead = true));
    while (!own.isRead) await sleep(1);
    await new Promise(() => undefined);
  });
  assert.match(
    failure.message,
    /^the code waits for something outside .*; it began (?:Object\.)?readFile\(\) at /,
  );
});

test("what is real may be begun, and read at once", async () => {
  const { value, trace } = await simulate(async ({ txn }) => {
    const timer = realSleep(1);
    console.log("# as loggers do");
    for (let i = 0; i < 20; i++) await txn.transaction((t) => t.put("key", String(i)));
    // Not `readFileSync`: a library that another test has loaded looks at the clock in it.
    return [timer instanceof Promise, statSync(file).size > 0];
  }, CALM);
  assert.equal(value, [true, true]);
  const silent = await simulate(async ({ txn }) => {
    for (let i = 0; i < 20; i++) await txn.transaction((t) => t.put("key", String(i)));
  }, CALM);
  assert.is(trace, silent.trace);
});

test("a program that waits with nothing pending ends at once", async () => {
  const failure = await failureOf(async ({ sleep }) => {
    await sleep(10);
    await new Promise(() => undefined);
  });
  assert.match(
    failure.message,
    /^the code waits for something outside the simulation: a promise that/,
  );
});

test("ticks and microtasks are no real world", async () => {
  const { value } = await simulate(async ({ sleep }) => {
    let ticks = 0;
    for (; ticks < 50; ticks++) {
      await new Promise<void>((resolve) => process.nextTick(resolve));
      await new Promise<void>((resolve) => queueMicrotask(resolve));
    }
    await sleep(1);
    return ticks;
  }, CALM);
  assert.is(value, 50);
});

test("code that connects by itself reaches the simulated cluster", async () => {
  const { value } = await simulate(async ({ process, txn, raw }) => {
    await process(async () => {
      const { client, close } = connectTxn(["pd.example:2379"]);
      await client.transaction((t) => t.put("t/key", "value"));
      close();
    });
    await raw.put("r/key", "r");
    assert.is(String(await connectRaw(["pd.example:2379"]).client.get("r/key")), "114");
    return txn.transaction(async (t) => String(await t.get("t/key")));
  }, CALM);
  assert.is(value, "118,97,108,117,101");
});

test("a real embedded database is refused", async () => {
  const { client, close } = await open(":memory:");
  const { message } = await failureOf(() => client.put("a", "b")).finally(close);
  assert.match(message, /^a database or transaction was opened outside .*; open it inside/);
});

test("a wait for a crashed process names the crash, also while another process polls", async () => {
  for (const pollMs of [1, 10_000]) {
    const { message } = await failureOf(
      async ({ process, sleep }) => {
        new ServerResponse({ method: "GET" } as never).writeHead(200);
        void sleep(pollMs);
        await new Promise((resolve) => process((own) => own.sleep(10).then(resolve)).kill());
      },
      { ...CALM, ambient: "simulate", limitMs: 500 },
    );
    assert.match(message, "process 2 began before its crash");
    assert.not.match(message, "writeHead");
  }
});

test.run();
