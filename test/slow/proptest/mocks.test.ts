import { pbkdf2, scrypt } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import os, { hostname } from "node:os";
import timers, { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { brotliCompress, brotliDecompress, gunzip, gzip } from "node:zlib";
import * as assert from "uvu/assert";
import { simulate, simulateEachFault, type Simulation } from "rutile/sim";
import { suite } from "../../harness.ts";
import { failureOf, SMALL } from "../../rig/proptest/programs.ts";

const test = suite("mocks and the thread pool in a simulation");

const [realFetch, derive] = [fetch, promisify(pbkdf2)];
const [realTimeout, realImmediate] = [setTimeout, setImmediate];

test("a replaced fetch answers, with simulated timers, and stays in place", async () => {
  const stub = (globalThis.fetch = async () => {
    await new Promise((resolve) => realImmediate(() => realTimeout(resolve, 99)));
    clearTimeout(realTimeout(() => assert.unreachable(), 10));
    return pause(200, new Response("paid"));
  });
  const { value } = await simulate(async ({ nowMs }) => {
    const fromMs = nowMs();
    return [await (await fetch("http://127.0.0.1:1")).text(), nowMs() - fromMs];
  }, SMALL);
  assert.equal(value, ["paid", 300]);
  assert.is(fetch, stub);
  const setup = async (): Promise<void> => void (globalThis.fetch = () => stub());
  await simulate(() => fetch("http://127.0.0.1:1"), { ...SMALL, setup });
  await simulate(async () => void (globalThis.fetch = realFetch), SMALL);
  assert.is(fetch, realFetch);
});

test("a pause before a fetch lets a later one arrive first, and the mock sees no abort yet", async () => {
  const { coverage } = await simulateEachFault(
    async ({ process, sometimes }) => {
      const arrived: unknown[] = [];
      globalThis.fetch = async (path, init) => {
        assert.not.ok(init?.signal?.aborted);
        arrived.push(path);
        return new Response();
      };
      const send = (path: string) => process(() => fetch(path, { signal: AbortSignal.timeout(5) }));
      await Promise.all([send("charge"), send("refund")]);
      sometimes(arrived.join());
    },
    { ambient: "simulate" },
  ).finally(() => (globalThis.fetch = realFetch));
  coverage.demand("charge,refund", "refund,charge");
});

test("a paused fetch sends its arguments as they were at the call", async () => {
  const { coverage } = await simulateEachFault(async ({ process, sometimes }) => {
    const arrived: string[] = [];
    globalThis.fetch = async (url, init) => {
      const [header, body] = [new Headers(init!.headers).get("id"), init!.body as Uint8Array];
      arrived.push(`${(url as URL).pathname} ${header} ${body[0]}`);
      return new Response();
    };
    const url = new URL("http://127.0.0.1:1");
    const init = { method: "POST", headers: { id: "" }, body: new Uint8Array(1) };
    const send = (id: number): Promise<Response> => {
      url.pathname = init.headers.id = `${id}`;
      init.body[0] = id;
      return fetch(url, init);
    };
    await process(() => Promise.all([send(1), send(2)]));
    sometimes(arrived.join());
  }).finally(() => (globalThis.fetch = realFetch));
  coverage.demand("/1 1 1,/2 2 2", "/2 2 2,/1 1 1");
});

test("a fetch that is aborted during its pause rejects", async () => {
  const { coverage } = await simulateEachFault(
    async ({ process, sleep, sometimes }) => {
      globalThis.fetch = (_, init) =>
        new Promise((_resolve, reject) =>
          init!.signal!.addEventListener("abort", () => reject(new Error("in the mock"))),
        );
      const stop = new AbortController();
      const poll = process(() => fetch("poll", { signal: stop.signal }).then(() => "", String));
      await sleep(1000);
      stop.abort("before the mock");
      sometimes(String(await poll));
    },
    { faults: ["call-pauses"] },
  ).finally(() => (globalThis.fetch = realFetch));
  coverage.demand("Error: in the mock", "before the mock");
});

test("a mock that passes a request on is refused, even if the program stops waiting", async () => {
  const server = createServer((_, response) => response.end()).listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  globalThis.fetch = (...given) => realFetch(...given);
  const body = ({ sleep }: Simulation): Promise<unknown> => Promise.race([fetch(url), sleep(20)]);
  try {
    for (const connection of ["new", "kept"]) {
      assert.match((await failureOf(body, SMALL)).message, "uses a real connection", connection);
      await (await fetch(url)).text();
    }
  } finally {
    globalThis.fetch = realFetch;
    server.close().closeAllConnections();
  }
});

test("the mocks of Node's modules do not reach their named imports", async () => {
  const [before, originals] = [[pause, hostname], [timers.setTimeout, os.hostname] as const];
  [timers.setTimeout, os.hostname] = [() => Promise.reject(new Error("mock")), () => "mock"];
  await simulate(({ sleep }) => sleep(1), SMALL).finally(
    () => ([timers.setTimeout, os.hostname] = originals),
  );
  assert.ok(pause === before[0] && hostname === before[1]);
  assert.is(await pause(1, "real"), "real");
});

test("computations end in the order of their start, in the process that began them", async () => {
  const text = "abc".repeat(50_000);
  const program =
    (rounds: number) =>
    async ({ process, txn }: Simulation) => {
      const work = [
        () => derive("a", "b", rounds, 8, "sha256"),
        () => crypto.subtle.digest("SHA-256", new Uint8Array(1)),
        () => new Promise((resolve) => scrypt("a", "b", 8, { N: 2 }, resolve)),
        () => promisify(gunzip)("no gzip").then(() => assert.unreachable(), String),
        async () => assert.is(String(await promisify(gunzip)(await promisify(gzip)(text))), text),
        async () =>
          assert.is(
            String(await promisify(brotliDecompress)(await promisify(brotliCompress)(text))),
            text,
          ),
      ];
      const order: number[] = [];
      await Promise.all(
        work.map((one, i) => process(() => one().then(() => txn.put(`k${i}`, `${order.push(i)}`)))),
      );
      return order;
    };
  const [slow, fast] = [await simulate(program(100_000), SMALL), await simulate(program(1), SMALL)];
  assert.equal(slow, fast);
  assert.equal(slow.value.slice(0, 4), [0, 1, 2, 3]);
  for (const i of slow.value) assert.match(slow.story.join(), `process ${i + 2}: commit of k${i}`);
});

test("an error in a computation's callback fails the run, and an invariant may compute", async () => {
  const body = ({ sleep }: Simulation): Promise<void> => (
    gzip("a", () => assert.unreachable("in the callback")),
    sleep(1)
  );
  assert.match((await failureOf(body, SMALL)).message, /^in the callback/);
  const invariant = (): Promise<boolean> => derive("a", "b", 1, 8, "sha256").then(() => false);
  assert.match(
    (await failureOf(({ txn }) => txn.put("a", "b"), { ...SMALL, invariant })).message,
    "it returned false",
  );
});

test.run();
