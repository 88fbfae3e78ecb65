/** A watch whose backlog, or whose open transactions, exceed its buffer. */
import * as assert from "uvu/assert";
import { Key } from "../../engine/base/bytes.ts";
import { Backoff } from "../../engine/client/calls/backoff.ts";
import { Cluster, REPEATABLE } from "../../engine/client/routing/cluster.ts";
import type { Ports } from "../../engine/client/ports.ts";
import { CommitRequest, Mutation, PrewriteRequest } from "../../engine/protocol/gen/kvrpcpb.ts";
import { suite } from "../harness.ts";
import { SimulatedCluster } from "./simulated.ts";

const test = suite("client: the backlog of a watch");

const value = new Uint8Array(1000);

/** Counts the values that the feed's streams receive. */
function counting(ports: Ports, received: { values: number }): Ports {
  const feed: Ports["transport"]["feed"] = (address) => {
    const stream = ports.transport.feed!(address);
    return {
      send: (request) => stream.send(request),
      cancel: () => stream.cancel(),
      async receive() {
        const answer = await stream.receive();
        for (const { event } of answer.ok ? answer.reply.events : []) {
          const rows = event?.case === "entries" ? event.value.entries : [];
          received.values += rows.filter((row) => row.value.length > 0).length;
        }
        return answer;
      },
    };
  };
  return { ...ports, transport: { ...ports.transport, feed } };
}

test("a backlog of many buffers is received at most twice", async () => {
  const simulated = new SimulatedCluster("backlog", 1);
  await simulated.run(async (txn, ports) => {
    const from = await txn.timestamp();
    // Key order differs from commit order.
    const keys = Array.from({ length: 48 }, (_, i) => `k${(i * 29) % 48}`);
    for (const key of keys) await txn.put(key, value);
    const received = { values: 0 };
    const watcher = simulated.clientOf(counting(ports, received));
    const delivered: string[] = [];
    for await (const { changes } of watcher.watch({ from, bufferBytes: 12_000 })) {
      if (delivered.push(Buffer.from(changes[0]!.key).toString()) === keys.length) break;
    }
    assert.equal(delivered, keys);
    assert.ok(received.values <= 2 * keys.length, `${received.values} values were received`);
  });
});

test("open transactions may exceed the buffer together, but not alone", async () => {
  await new SimulatedCluster("prewrites", 1).run(async (txn, ports) => {
    const cluster = new Cluster(ports, ["pd1:2379"], "transactional");
    const backoff = new Backoff(ports, Infinity, undefined);
    const events = txn.watch({ from: await txn.timestamp(), bufferBytes: 3000 });
    let next = events.next();
    const open = new Map<Key, bigint>();
    for (const key of "abcde".split("").map(Key)) {
      const [startVersion, mutations] = [await txn.timestamp(), [Mutation.make({ key, value })]];
      const fields = { mutations, primaryLock: key, startVersion, lockTtl: 60_000 };
      await cluster.send(backoff, key, REPEATABLE, (context) => ({
        method: "KvPrewrite",
        request: PrewriteRequest.make({ context, ...fields }),
      }));
      open.set(key, startVersion);
    }
    await ports.clock.sleep(500, undefined);
    for (const [key, startVersion] of open) {
      const fields = { keys: [key], startVersion, commitVersion: await txn.timestamp() };
      await cluster.send(backoff, key, REPEATABLE, (context) => ({
        method: "KvCommit",
        request: CommitRequest.make({ context, ...fields }),
      }));
    }
    for (const key of open.keys()) {
      const changes = (await next).value!.changes;
      assert.equal(changes, [
        { key: Uint8Array.from(Buffer.from(key)), value, previous: undefined },
      ]);
      next = events.next();
    }
    const failure = next.then(String, String);
    await txn.transaction((t) => Promise.all(["x", "y", "z"].map((key) => t.put(key, value))));
    assert.match(await failure, "raise bufferBytes");
  });
});

test.run();
