import { once } from "node:events";
import { Worker } from "node:worker_threads";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { Heap } from "../../../engine/base/heap.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { Event_LogType, Event_Row } from "../../../engine/protocol/gen/cdcpb.ts";
import { suite } from "../../harness.ts";
import { MockCluster, rowKey } from "../../rig/client/cost/mock-cluster.ts";
import { WATCH_LOADS } from "../../rig/client/cost/watch-loads.ts";
import { REGION_NOT_FOUND, WideWatch } from "../../rig/client/cost/wide-watch.ts";

const test = suite("client: watches at scale");

const REGIONS = 1000;

function testWide(title: string, body: (watch: WideWatch) => Promise<void>): void {
  test(title, () => {
    const watch = new WideWatch(REGIONS);
    return watch.run(() => body(watch));
  });
}

test("ten times the regions or the watches take about ten times the work", async () => {
  const titles = Object.keys(WATCH_LOADS);
  const workerData = titles.flatMap((title) => [200, 2000].map((size) => ({ title, size })));
  const thread = new Worker(new URL("../../rig/client/cost/work-thread.js", import.meta.url), {
    workerData,
  });
  const [work] = (await once(thread, "message")) as [number[]];
  const ratios = titles.map((title, i) => [title, work[2 * i + 1]! / work[2 * i]!] as const);
  // Heaps and trees add a logarithmic factor.
  assert.ok(
    ratios.every(([, ratio]) => ratio <= 14),
    ratios.join("\n"),
  );
});

testWide("a watch whose checks time out keeps its subscriptions", async (watch) => {
  await watch.start();
  const next = watch.next();
  watch.mock.roundTripMs = 1600;
  await watch.mock.sleep(30_000);
  assert.ok(watch.mock.count(/ScanLock/) > 0);
  assert.is(watch.registrations, REGIONS);
  watch.send({ idleResolvedTs: 3n });
  assert.is(await next, 3n);
});

test("a narrow watch whose check times out subscribes again", async () => {
  const watch = new WideWatch(2);
  await watch.run(async () => {
    await watch.start();
    void watch.next();
    watch.mock.roundTripMs = 1600;
    await watch.mock.sleep(30_000);
    assert.ok(watch.registrations > 2, `${watch.registrations} registrations`);
  });
});

testWide("a watch leaves a silent store once another one leads", async (watch) => {
  await watch.start();
  void watch.next();
  watch.mock.kill("store", 4000);
  await watch.mock.sleep(15_000);
  assert.ok([...watch.subscribed.values()].every(({ to }) => to === "s2"));
});

testWide("a store that still sends loses only the region that has moved", async (watch) => {
  await watch.start();
  const others = [...watch.subscribed.keys()].slice(1);
  void watch.next();
  watch.mock.kill("store", 0);
  for (let round = 0n; round < 100n; round++) {
    watch.send({ idleResolvedTs: (1n << 60n) + round }, round === 0n ? others : [2]);
    await watch.mock.sleep(40);
  }
  assert.equal([watch.registrations, watch.subscribed.get(1)!.to], [REGIONS + 1, "s2"]);
});

testWide("scattered regions that fail together are looked up together", async (watch) => {
  await watch.start();
  void watch.next();
  watch.mock.counts.clear();
  watch.send(
    REGION_NOT_FOUND,
    [...watch.subscribed.keys()].filter((id) => id % 2 === 0),
  );
  await watch.mock.sleep(1000);
  assert.is(watch.registrations, 1.5 * REGIONS);
  assert.ok(watch.mock.count(/Region/) <= 20, `${watch.mock.count(/Region/)} lookups`);
});

testWide("a watch that has fallen behind skips rounds, but no commit", async (watch) => {
  await watch.start();
  for (let ts = 3n; ts <= 50n; ts++) watch.send({ idleResolvedTs: ts });
  const row = Event_Row.make({ type: Event_LogType.COMMITTED, key: rowKey(0), commitTs: 51n });
  watch.send({ event: { case: "entries", value: { entries: [row] } } }, [1]);
  watch.send({ idle: {} }, [1]);
  watch.send({ idleResolvedTs: 52n });
  await watch.mock.sleep(100);
  const positions = [];
  while (positions.at(-1) !== 52n) positions.push(await watch.next());
  assert.ok(positions.length <= 5, positions.join());
  assert.is(positions.at(-2), 51n);
});

testWide("a backlog of rounds lets other work run", async (watch) => {
  await watch.start();
  for (let ts = 3n; ts <= 50n; ts++) watch.send({ idleResolvedTs: ts });
  await watch.mock.sleep(0);
  assert.ok(watch.subscribed.get(1)!.inbox.size >= 30);
});

testWide("a watch gets the rounds that came while it was starting", async (watch) => {
  const first = watch.next();
  while (watch.registrations < 100) await watch.mock.sleep(1);
  const early = watch.registrations;
  watch.send({ idle: {} });
  watch.send({ idleResolvedTs: 2n });
  await watch.mock.sleep(500);
  const late = [...watch.subscribed.keys()].slice(early);
  watch.send({ idle: {} }, late);
  watch.send({ idleResolvedTs: 3n }, late);
  assert.is(await Promise.race([first, watch.mock.sleep(10)]), 2n);
});

test("watches that end during a leader search fail no other, and leave no search", async () => {
  for (const [electionMs, ending] of [
    [4000, 30],
    [Infinity, 40],
  ] as const) {
    const mock = new MockCluster("transactional", 1);
    const cluster = mock.connect();
    const client = new TxnClient(cluster);
    mock.kill("store", electionMs);
    const all = Array.from({ length: 40 }, async (_, i) => {
      const events = client.watch({ start: rowKey(i), end: rowKey(i + 1) });
      if (i < ending) void mock.sleep(1000 + i).then(() => events.return());
      assert.is((await events.next()).done, i < ending);
      await events.return();
    });
    await mock.run(Promise.all(all));
    assert.ok(mock.nowMs < 7000, `${mock.nowMs} ms`);
    assert.not(cluster.searches.isBurst);
  }
});

test("watches in a leader search resume soon after the election, whoever runs it", async () => {
  for (const gets of [0, 20]) {
    for (const electionMs of [4000, 4500, 5800, 6300]) {
      const mock = new MockCluster("transactional", 1);
      const client = new TxnClient(mock.connect());
      mock.kill("store", electionMs);
      const reads = Array.from({ length: gets }, (_, i) => client.get(rowKey(i)));
      const delays = Array.from({ length: 40 }, async (_, i) => {
        await mock.sleep(50);
        const events = client.watch({ start: rowKey(i), end: rowKey(i + 1) });
        await events.next();
        const delayMs = mock.nowMs - electionMs;
        await events.return();
        return delayMs;
      });
      const longestMs = Math.max(...(await mock.run(Promise.all(delays))));
      assert.ok(longestMs < 700, `${longestMs} ms`);
      await Promise.all(reads);
    }
  }
});

test("a heap returns its items in order after any moves and deletions", async () => {
  const steps = fc.array(fc.tuple(fc.nat(30), fc.option(fc.nat(50))), { minLength: 60 });
  const property = fc.property(steps, (all) => {
    const ranks = new Map<number, number>();
    const heap = new Heap<number>((a, b) => ranks.get(a)! < ranks.get(b)!);
    for (const [item, rank] of all) {
      if (rank === null) {
        heap.delete(item);
        ranks.delete(item);
      } else {
        ranks.set(item, rank);
        heap.set(item);
      }
    }
    for (const rank of [...ranks.values()].sort((a, b) => a - b)) {
      assert.is(ranks.get(heap.first!), rank);
      heap.delete(heap.first!);
    }
    assert.is(heap.first, undefined);
  });
  await fc.assert(property);
});

test.run();
