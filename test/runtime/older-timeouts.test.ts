import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import * as assert from "uvu/assert";
import { fitTimeouts, olderTimeouts, type Timeouts } from "../../runtime/node/older-timeouts.ts";
import { suite } from "../harness.ts";

const test = suite("runtime/older-timeouts");

const of = (electionMs: number): Timeouts => ({ electionMs, leaseMs: 0.8 * electionMs });

test("a store keeps its timeouts where the default promise is enough", () => {
  for (const [own, older] of [
    [1000, 1000],
    [10_000, 1000],
    [300, 1000],
    [300, 300],
    [10_000, 10_000],
  ] as const)
    assert.is(fitTimeouts(of(own), [of(older)]), undefined, `${own} beside ${older}`);
  assert.is(fitTimeouts(of(1000), []), undefined);
});

test("it promises what the longest lease needs, and counts on the shortest promise", () => {
  assert.equal(fitTimeouts(of(1000), [of(10_000)]), { electionMs: 10_000, leaseMs: 800 });
  assert.equal(fitTimeouts(of(1000), [of(400)]), { electionMs: 1000, leaseMs: 320 });
  assert.equal(fitTimeouts(of(2000), [of(400), of(5000)]), { electionMs: 5000, leaseMs: 320 });
});

test("it asks the older stores, and ignores an answer of another store", async () => {
  const servers: Server[] = [];
  const serve = async (pages: Readonly<Record<string, unknown>>): Promise<string> => {
    const server = createServer(({ url = "" }, reply) => reply.end(JSON.stringify(pages[url])));
    servers.push(server.listen(0, "127.0.0.1"));
    await once(server, "listening");
    return `127.0.0.1:${(server.address() as AddressInfo).port}`;
  };
  const store = async (id: number, answersAs: number): Promise<object> => {
    const config = { address: `store${answersAs}`, region: { raft: of(1000 * id) } };
    const status = await serve({ "/config": config });
    return { store: { id, address: `store${id}`, status_address: status } };
  };
  try {
    const stores = await Promise.all([store(1, 1), store(2, 2), store(3, 3), store(4, 2)]);
    const nodes = [4, 4, 5, 4].map((supports, i) => ({ kind: "store", id: i + 1, supports }));
    const pd = await serve({
      "/pd/api/v1/stores?wait=false": { stores },
      "/pd/api/v1/feature-level": { nodes },
    });
    const broken = await serve({});
    assert.equal(await olderTimeouts([broken, pd], "store1", undefined), [of(2000)]);
    assert.equal(await olderTimeouts([broken], "store1", undefined), []);
  } finally {
    for (const server of servers) server.close();
  }
});

test.run();
