import { once } from "node:events";
import { runInThisContext } from "node:vm";
import http from "node:http";
import type { AddressInfo } from "node:net";
import { Duplex } from "node:stream";
import { text } from "node:stream/consumers";
import * as assert from "uvu/assert";
import { simulate } from "rutile/sim";
import { suite } from "../../harness.ts";
import { failureOf, SMALL } from "../../rig/proptest/programs.ts";

const test = suite("node:http in a simulation");

const OPTIONS = { ...SMALL, ambient: "simulate" } as const;

const get = (options: http.RequestOptions): Promise<string> =>
  new Promise((resolve, reject) => {
    http.get(options, (answer) => resolve(text(answer))).on("error", reject);
  });

const streamTo = (peer: () => Duplex): Duplex =>
  new Duplex({
    read: () => undefined,
    write(chunk, _, done) {
      setTimeout(() => peer().push(chunk), 10);
      done();
    },
  });

test("a client and a server may talk through streams in memory", async () => {
  const { value } = await simulate(async ({ txn }) => {
    const near: Duplex = streamTo(() => far);
    const far = streamTo(() => near);
    const server = http.createServer(
      (_, answer) => void txn.put("a", "b").then(() => answer.end("paid")),
    );
    server.emit("connection", far);
    const answer = await get({ createConnection: () => near });
    await txn.put("answer", answer);
    return answer;
  }, OPTIONS);
  assert.is(value, "paid");
});

test("an answer from a real socket is refused, also on a connection from before the run", async () => {
  const server = http.createServer((_, answer) => void answer.end("paid")).listen(0, "127.0.0.1");
  await once(server, "listening");
  const agent = new http.Agent({ keepAlive: true });
  const target = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  try {
    await get({ ...target, agent });
    for (const used of [agent, false]) {
      const { message } = await failureOf(async ({ txn, sleep, process }) => {
        void process(async () => {
          for (;;) await sleep(5);
        });
        await txn.put("answer", await get({ ...target, agent: used }));
      }, OPTIONS);
      assert.match(message, "the real world");
    }
  } finally {
    agent.destroy();
    server.close().closeAllConnections();
  }
});

test("a mock's own libraries get the simulated clock, but the user's handler does not", async () => {
  const inPackage = (name: string, code: string) =>
    runInThisContext(code, { filename: `/app/node_modules/${name}/index.js` }) as (
      act?: () => number,
    ) => number;
  const now = inPackage("tough-cookie", "() => Date.now()");
  const mock = inPackage("msw", "(act) => act()");
  const { value } = await simulate(({ nowMs }) => Promise.resolve(mock(now) - nowMs()), SMALL);
  assert.ok(Math.abs(value) < 1);
  for (const refused of [now, () => mock(() => now())])
    assert.match(
      (await failureOf(() => Promise.resolve(refused()), SMALL)).message,
      "the real world",
    );
});

test.run();
