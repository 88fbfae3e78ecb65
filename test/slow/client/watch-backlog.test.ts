/** A watch whose backlog, or whose open transactions, exceed its buffer. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { Cluster, REPEATABLE } from "../../../client/core/routing/cluster.ts";
import { Backlog } from "../../../client/core/feed/backlog.ts";
import { BacklogBudget } from "../../../client/core/feed/backlog-budget.ts";
import { Watches } from "../../../client/core/feed/watch.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { CommitRequest, Mutation, PrewriteRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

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

test("watches share their memory, and unread ones neither keep it nor starve the others", async () => {
  const [WATCHES, UNREAD, BUDGET_BYTES] = [12, 9, 1 << 20];
  const large = new Uint8Array(30_000);
  await new SimulatedCluster("budget", 1).run(async (txn, ports) => {
    const from = await txn.timestamp();
    const keys = Array.from({ length: 24 }, (_, i) => `k${(i * 7) % 24}`);
    for (const key of keys) await txn.put(key, large);
    const cluster = new Cluster(ports, ["pd1:2379"], "transactional");
    const client = new TxnClient(cluster, new Watches(cluster, BUDGET_BYTES));
    const watches = Array.from({ length: WATCHES }, () => ({
      events: client.watch({ from }),
      seen: [] as string[],
    }));
    const readUpTo =
      (count: number) =>
      async ({ events, seen }: (typeof watches)[number]) => {
        while (seen.length < count)
          seen.push(Buffer.from((await events.next()).value!.changes[0]!.key).toString());
      };
    const backlogs = new Set<Backlog>();
    let peakBytes = 0;
    const add = Reflect.get(Backlog.prototype, "add");
    Backlog.prototype.add = function (...given) {
      add.apply(this, given);
      peakBytes = Math.max(
        peakBytes,
        [...backlogs.add(this)].reduce((sum, one) => sum + one.bytes, 0),
      );
    };
    try {
      // These stop within a later pass, so they have all turns.
      await Promise.all(watches.slice(0, UNREAD).map(readUpTo(3)));
      await Promise.all(watches.slice(UNREAD).map(readUpTo(keys.length)));
      await Promise.all(watches.map(readUpTo(keys.length)));
    } finally {
      Backlog.prototype.add = add;
    }
    for (const { seen } of watches) assert.equal(seen, keys);
    // The budget is checked after each message, which may have all values.
    assert.ok(peakBytes < 2 * BUDGET_BYTES, `the backlogs had ${peakBytes} bytes`);
  });
});

test("a waiting watch gets the turn of one that ends, or that has had it for two seconds", () =>
  new SimulatedCluster("turns", 1).run(async (_, ports) => {
    const budget = new BacklogBudget(ports, 1 << 20);
    const claims = Array.from({ length: 11 }, () => budget.claim(0, () => 0));
    const startMs = ports.clock.nowMs();
    const waits = claims.map(async (claim, i) => {
      await budget.beginPass(claim, i === 10 ? 1000 : 30_000, undefined);
      return Math.round((ports.clock.nowMs() - startMs) / 500) * 500;
    });
    await ports.clock.sleep(500, undefined);
    budget.endPasses(claims[3]!);
    assert.equal((await Promise.all(waits)).slice(7), [0, 500, 2000, 1000]);
  }));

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
