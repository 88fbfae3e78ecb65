import { getEventListeners } from "node:events";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { mapConcurrently } from "../../../client/core/routing/batches.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { SharedLookups } from "../../../client/core/calls/shared-lookups.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { MAX_RANGES_PER_REGION } from "../../../client/core/routing/write-fence.ts";
import { observer } from "../../../client/node/tracing.ts";
import { withTikv } from "../../../sim/workloads/calls.ts";
import { suite } from "../../harness.ts";
import { MockCluster, rowKey, ROWS } from "../../rig/client/cost/mock-cluster.ts";
import { reasonOf } from "../../rig/client/scripted.ts";
import { FAILOVER_MS, LOOKUP_MS } from "../../../client/core/calls/background.ts";

const test = suite("client: shared lookups");

/** Starts `count` calls on evenly spread keys, and returns the reasons of their errors. */
const burst = (
  count: number,
  call: (key: string, i: number) => Promise<unknown>,
): Promise<string[]> =>
  Promise.all(
    Array.from({ length: count }, (_, i) =>
      reasonOf(call(rowKey(Math.floor((i * ROWS) / count)), i)),
    ),
  );
const distinct = (reasons: readonly string[]): string[] => [...new Set(reasons)];

test("each caller ends at its own deadline or abort, and the patient ones succeed", async () => {
  const ms = fc.oneof(fc.integer({ min: 1, max: 60 }), fc.integer({ min: 1, max: 4000 }));
  const caller = fc.record({
    startMs: ms,
    limitMs: ms,
    end: fc.constantFrom("none", "timeout", "cancelled"),
  });
  const callers = fc.array(caller, { minLength: 20, maxLength: 40 });
  const property = fc.property(
    callers,
    fc.subarray<"pd" | "store">(["pd", "store"]),
    async (all, dead) => {
      const mock = new MockCluster("transactional", 2);
      mock.roundTripMs = 10;
      for (const node of dead) mock.kill(node, node === "pd" ? 1000 : 3000);
      const client = new TxnClient(mock.connect());
      await mock.run(
        burst(all.length, async (key, i) => {
          const [{ startMs, limitMs, end }, signal] = [all[i]!, new Ending()];
          await mock.sleep(startMs);
          if (end === "cancelled") void mock.sleep(limitMs).then(() => signal.abort());
          const reason = await reasonOf(
            client.get(key, { signal, timeoutMs: end === "timeout" ? limitMs : undefined }),
          );
          if (reason !== "none") assert.equal([reason, mock.nowMs], [end, startMs + limitMs]);
          else if (end !== "none") assert.ok(mock.nowMs <= startMs + limitMs);
        }),
      );
    },
  );
  await fc.assert(property, { numRuns: 60 });
});

test("calls that time out one after another make few lookups, and each names the cause", async () => {
  const mock = new MockCluster("raw", 1);
  mock.kill("pd", Infinity);
  const client = new RawClient(mock.connect());
  const call = (key: string, i: number): Promise<unknown> =>
    client.get(key, { timeoutMs: 2000 + i }).catch((error: unknown) => {
      assert.match(String(error), "connection refused");
      throw error;
    });
  const ended = burst(500, call).then((all) => [distinct(all), mock.nowMs, mock.count(/./) < 40]);
  assert.equal(await mock.run(ended), [["timeout"], 2499, true]);
  assert.ok(mock.nowMs <= 2500 + LOOKUP_MS + FAILOVER_MS, "the probes end");
});

test("a series of aborted calls does not delay a call that shares their lookups", async () => {
  const durations: number[] = [];
  for (const abortedCalls of [0, 100]) {
    const mock = Object.assign(new MockCluster("raw", 1), { roundTripMs: 200 });
    const client = new RawClient(mock.connect());
    void burst(abortedCalls, async (_, i) => {
      const signal = new Ending();
      void mock.sleep(50 * i + 150).then(() => signal.abort());
      if (i > 0) await mock.sleep(50 * i);
      return client.get("a", { signal });
    });
    durations.push(await mock.run(client.get("a").then(() => mock.nowMs)));
  }
  assert.equal(durations, [800, 800]);
});

test("an abort of a batch does not restart the lookup that it runs", async () => {
  const mock = new MockCluster("raw", 1);
  const { ports } = mock.connect();
  const [lookups, signal] = [new SharedLookups<"name", number>(), new Ending()];
  const lookUp = (backoff: Backoff): Promise<number> =>
    lookups.run(backoff, "name", async (own) => {
      await mock.sleep(100, own.signal);
      own.check();
      return mock.nowMs;
    });
  void mock.sleep(50).then(() => signal.abort());
  const aborted = reasonOf(mapConcurrently(new Backoff(ports, 1000, signal), [1, 2], lookUp));
  const patient = lookUp(new Backoff(ports, 1000, undefined));
  assert.equal(await mock.run(Promise.all([aborted, patient])), ["cancelled", 100]);
});

test("a lookup ends when the last of its callers is aborted", async () => {
  const mock = new MockCluster("raw", 1);
  mock.kill("pd", Infinity);
  const client = new RawClient(mock.connect());
  const calls = burst(3, (key, i) => {
    const signal = new Ending();
    void mock.sleep(1000 * (i + 1)).then(() => signal.abort());
    return client.get(key, { signal });
  });
  assert.equal([distinct(await mock.run(calls)), mock.nowMs], [["cancelled"], 3000]);
});

test("a call after a long outage does not wait for the pause of an older call", async () => {
  const mock = new MockCluster("raw", 1);
  mock.kill("pd", 10_000);
  const client = new RawClient(mock.connect());
  const late = mock.sleep(10_000).then(() => client.get("b", { timeoutMs: 150 }));
  assert.equal(await mock.run(Promise.all([client.get("a"), late].map(reasonOf))), [
    "none",
    "none",
  ]);
});

test("a burst or a batch over 1,000 regions takes few lookups, or one each from an old PD", async () => {
  const keys = Array.from({ length: 2000 }, (_, i) => rowKey(i * 50));
  for (const hasBatchScan of [true, false]) {
    const mock = Object.assign(new MockCluster("raw", 1000), { hasBatchScan });
    const client = new RawClient(mock.connect());
    assert.equal(distinct(await mock.run(burst(2000, (key) => client.get(key)))), ["none"]);
    assert.is((await mock.run(new RawClient(mock.connect()).batchGet(keys))).length, 2000);
    assert.ok(mock.count(/Region/) <= (hasBatchScan ? 12 : 2040));
  }
});

test("a region that PD does not know holds up no other region", async () => {
  const mock = Object.assign(new MockCluster("raw", 2), { unknownRegion: 1 });
  const client = new RawClient(mock.connect());
  const reasons = await mock.run(burst(200, (key) => client.get(key, { timeoutMs: 2000 })));
  assert.equal([reasons.slice(0, 100), reasons.slice(100)].map(distinct), [["timeout"], ["none"]]);
  assert.ok(mock.count(/Region/) < 40);
});

test("a keyspace is looked up once, and every caller gets its refusal", async () => {
  for (const [name, reason] of [
    ["shop", "none"],
    ["disabled", "refused"],
  ]) {
    const mock = new MockCluster("raw", 1);
    const client = new RawClient(mock.connect({}, name));
    assert.equal(distinct(await mock.run(burst(50, (key) => client.get(key)))), [reason]);
    assert.is(mock.count(/LoadKeyspace/), 1);
  }
});

test("an old read does not rely on a safe point that was requested before its reply", async () => {
  const mock = Object.assign(new MockCluster("transactional", 1), { roundTripMs: 10 });
  const snapshot = await mock.run(new TxnClient(mock.connect()).snapshot(5n));
  await mock.run(snapshot.get("a"));
  void mock.sleep(12).then(() => (mock.safePoint = 6n));
  const reads = burst(2, (key, i) => mock.sleep(5 * i).then(() => snapshot.get(key)));
  assert.equal(await mock.run(reads), ["none", "expired"]);
});

test("range deletions beyond the bound wait for half their time, and keep no permit", async () => {
  const mock = Object.assign(new MockCluster("raw", 1), { roundTripMs: 10 });
  const client = new RawClient(mock.connect());
  await mock.run(client.get("a"));
  for (const timeoutMs of [25, 1000]) {
    mock.mostInFlight = 0;
    const deletions = burst(6500, (key) => client.deleteRange(key, "l", { timeoutMs }));
    assert.equal(distinct(await mock.run(deletions)), ["none"]);
    assert.is(
      mock.mostInFlight,
      timeoutMs === 25 ? 6500 - MAX_RANGES_PER_REGION : MAX_RANGES_PER_REGION,
    );
  }
});

test("8,192 compare-and-swaps need only one long round trip", async () => {
  const mock = new MockCluster("raw", 1);
  const client = new RawClient(mock.connect());
  await mock.run(client.get("a"));
  mock.roundTripMs = 900;
  const swaps = burst(8192, (key) =>
    client.compareAndSwap(key, undefined, "v", { timeoutMs: 1300 }),
  );
  assert.equal(distinct(await mock.run(swaps)), ["none"]);
});

test("compare-and-swaps are bounded for each store, whatever their regions", async () => {
  const mock = new MockCluster("raw", 50);
  const client = new RawClient(mock.connect());
  const swaps = burst(2000, (key) => client.compareAndSwap(key, undefined, "v"));
  assert.equal(distinct(await mock.run(swaps)), ["none"]);
  assert.is(mock.mostInFlight, 512);
});

test("compare-and-swaps that get no reply do not block the store's other regions", async () => {
  const mock = new MockCluster("raw", 2);
  const { ports } = mock.connect();
  const { transport } = withTikv(ports, async (address, call, options) => {
    if (call.method === "RawCompareAndSwap" && call.request.key === "a") await mock.sleep(4000);
    return ports.transport.tikv(address, call, options);
  });
  const client = new RawClient(mock.connect({ transport }));
  const slow = burst(10_000, () => client.compareAndSwap("a", undefined, "v"));
  const other = mock
    .sleep(1400)
    .then(() => reasonOf(client.compareAndSwap("z", undefined, "v", { timeoutMs: 10 })));
  assert.equal([await mock.run(other), distinct(await slow)], ["none", ["none"]]);
});

test("a compare-and-swap does not wait for the backlog of many other regions", async () => {
  const mock = new MockCluster("raw", 10);
  const { ports } = mock.connect();
  const { transport } = withTikv(ports, async (address, call, options) => {
    if (call.method === "RawCompareAndSwap" && call.request.key !== "z") await mock.sleep(4000);
    return ports.transport.tikv(address, call, options);
  });
  const client = new RawClient(mock.connect({ transport }));
  const slow = burst(11_000, (_, i) => client.compareAndSwap(rowKey(i * 8), undefined, "v"));
  const other = mock
    .sleep(400)
    .then(() => reasonOf(client.compareAndSwap("z", undefined, "v", { timeoutMs: 1000 })));
  assert.equal([await mock.run(other), distinct(await slow)], ["none", ["none"]]);
});

test("each compare-and-swap that times out in a store's queue names the limit", async () => {
  const mock = new MockCluster("raw", 10);
  const { ports } = mock.connect();
  const { transport } = withTikv(ports, async (address, call, options) => {
    if (call.method === "RawCompareAndSwap") await mock.sleep(4000);
    return ports.transport.tikv(address, call, options);
  });
  const client = new RawClient(mock.connect({ transport }));
  const slow = burst(10_000, (key) => client.compareAndSwap(key, undefined, "v"));
  const late = mock
    .sleep(500)
    .then(() => client.compareAndSwap("z", undefined, "v", { timeoutMs: 200 }))
    .then(() => "no error", String);
  assert.match(await mock.run(late), /timed out .* had 512 or more compare-and-swaps at the store/);
  await slow;
});

test("calls that share an AbortSignal give it one listener, and leave none", async () => {
  const mock = new MockCluster("transactional", 1);
  const client = new TxnClient(mock.connect({ observer }));
  const controller = new AbortController();
  const { signal } = controller;
  for (const reason of ["none", "cancelled"]) {
    const calls = burst(100, (key) => client.put(key, "v", { signal, pessimistic: true }));
    const meanwhile = mock.sleep(3).then(() => {
      assert.is(getEventListeners(signal, "abort").length, 1);
      if (reason === "cancelled") controller.abort();
    });
    assert.equal(distinct(await mock.run(meanwhile.then(() => calls))), [reason]);
    assert.is(getEventListeners(signal, "abort").length, 0);
  }
});

test.run();
