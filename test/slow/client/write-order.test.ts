/** A client's raw writes of one key keep their order, and many of them share their requests. */
import * as assert from "uvu/assert";
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { withTikv } from "../../../sim/workloads/calls.ts";
import { LOST } from "../../../sim/workloads/delayed-writes.ts";
import { suite } from "../../harness.ts";
import { MockCluster, rowKey } from "../../rig/client/cost/mock-cluster.ts";
import { reasonOf } from "../../rig/client/scripted.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: the order of raw writes");
const cluster = new SimulatedCluster("write order", 1, { mergeIntervalMs: 3_600_000 });
await cluster.split("m");

const connect = (ports: Ports): RawClient => new RawClient(cluster.rawClusterOf(ports));
const text = (bytes?: Uint8Array): string | undefined => bytes && keyFromBytes(bytes);
const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

/** A client whose requests with `key` take `ms` longer to reach the store. */
const delaying = (ports: Ports, ms: number, key = ""): RawClient =>
  connect(
    withTikv(ports, async (address, call, options) => {
      const json = JSON.stringify(call.request, (_, one) => (typeof one === "bigint" ? 0 : one));
      if (json.includes(`"${key}`)) await ports.clock.sleep(ms, options.signal);
      return ports.transport.tikv(address, call, options);
    }),
  );

type Write = (raw: RawClient, key: string, options: object) => Promise<unknown>;

/** Each with the value that it makes of `before`. */
const WRITES: readonly (readonly [string, Write, (before?: string) => string | undefined])[] = [
  ["put", (raw, key, o) => raw.put(key, "p", o), () => "p"],
  ["large put", (raw, key, o) => raw.put(key, "l".repeat(70_000), o), () => "l"],
  ["delete", (raw, key, o) => raw.delete(key, o), () => undefined],
  ["batchPut", (raw, key, o) => raw.batchPut(new Map([[key, "b"]]).set("z", ""), o), () => "b"],
  ["batchDelete", (raw, key, o) => raw.batchDelete(["z", key], o), () => undefined],
  ["deleteRange", (raw, key, o) => raw.deleteRange(key, `${key}~`, o), () => undefined],
  ["swap", (raw, key, o) => raw.compareAndSwap(key, undefined, "s", o), (before) => before ?? "s"],
];

test("any two writes keep their order with empty caches, whichever has a signal", () =>
  cluster.run(async (_, ports) => {
    for (const [firstName, first, afterFirst] of WRITES)
      for (const [secondName, second, afterSecond] of WRITES)
        for (const signalled of [0, 1]) {
          const raw = connect(ports);
          const key = `a/${firstName}/${secondName}/${signalled}/`;
          const options = [{}, {}].with(signalled, { signal: new Ending() });
          await Promise.all([first(raw, key, options[0]!), second(raw, key, options[1]!)]);
          assert.is(text((await raw.get(key))?.subarray(0, 1)), afterSecond(afterFirst()), key);
        }
  }));

test("a write that is repeated after a lost request is not passed", () =>
  cluster.run(async (_, ports) => {
    let losses = 0;
    const raw = connect(
      withTikv(ports, async (to, call, options) =>
        losses-- > 0 ? LOST : ports.transport.tikv(to, call, options),
      ),
    );
    await raw.put("b", "0");
    losses = 1;
    await Promise.all([raw.put("b", "1"), raw.put("b", "2")]);
    assert.is(text(await raw.get("b")), "2");
  }));

test("a write that gives up in the queue has no effect, and holds up no other", () =>
  cluster.run(async (_, ports) => {
    const routing = cluster.rawClusterOf(ports);
    const raw = delaying(ports, 100);
    const signal = new Ending();
    const calls = [
      raw.put("c", "1"),
      raw.compareAndSwap("c", "1", "swap", { timeoutMs: 50 }),
      raw.deleteRange("c", "d", { timeoutMs: 50 }),
      raw.batchPut([["c", "batch"]], { signal }),
      raw.compareAndSwap("c", "1", "2"),
    ];
    signal.abort();
    const reasons = await Promise.all(calls.map(reasonOf));
    assert.equal(reasons, ["none", "timeout", "timeout", "cancelled", "none"]);
    assert.is(text(await new RawClient(routing).get("c")), "2");
  }));

test("a swap whose request goes on for others is undetermined", () =>
  cluster.run(async (_, ports) => {
    const raw = delaying(ports, 100);
    await raw.put("d", "0");
    const calls = [
      raw.put("d", "1"),
      raw.compareAndSwap("d", "1", "2", { timeoutMs: 170 }),
      raw.compareAndSwap("d", "other", "x", { timeoutMs: 170 }),
      raw.compareAndSwap("d", "2", "3"),
    ];
    const reasons = await Promise.all(calls.map(reasonOf));
    assert.equal(reasons, ["none", "undetermined", "timeout", "none"]);
    assert.is(text(await raw.get("d")), "3");
  }));

test("a write that the store refuses fails alone, also if a later one replaces it", () =>
  cluster.run(async (_, ports) => {
    const raw = connect(ports);
    const calls = [
      raw.put("e", "1"),
      raw.put("e", "2"),
      raw.put("e", "3", { ttlSeconds: 5 }),
      raw.compareAndSwap("e", "2", "4"),
      raw.put("e", new Uint8Array(9 << 20)),
      raw.compareAndSwap("e", "4", "5"),
    ];
    const reasons = await Promise.all(calls.map(reasonOf));
    assert.equal(reasons, ["none", "none", "refused", "none", "refused", "none"]);
    assert.is(text(await raw.get("e")), "5");
  }));

test("a slow region of a batch or a range holds up no key of another region", () =>
  cluster.run(async (_, ports) => {
    const raw = delaying(ports, 1000, "z");
    for (const call of [() => raw.batchDelete(["f", "z"]), () => raw.deleteRange("f", "z")]) {
      await Promise.all([call(), raw.put("f", "1", { timeoutMs: 500 })]);
      assert.is(text(await raw.get("f")), "1");
    }
  }));

test("1,000 swaps of one key take a few round trips, as a chain and as rivals", () =>
  cluster.run(async (_, ports) => {
    const raw = delaying(ports, 100);
    const options = { timeoutMs: 500 };
    await raw.put("g", "0");
    const chain = upTo(1000).map((i) => raw.compareAndSwap("g", `${i}`, `${i + 1}`, options));
    assert.ok((await Promise.all(chain)).every(({ swapped }) => swapped));
    const rivals = upTo(1000).map((i) => raw.compareAndSwap("g", "1000", `r${i}`, options));
    const results = await Promise.all(rivals);
    const found = results.map(({ swapped, previous }) => `${swapped} ${text(previous)}`);
    assert.equal(found, ["true 1000", ...upTo(999).map(() => "false r0")]);
    assert.is.not(results[1]!.previous, results[2]!.previous);
  }));

test("5,000 writes of one key take two round trips, also in batches with other keys", async () => {
  const mock = Object.assign(new MockCluster("raw", 1), { roundTripMs: 200 });
  const routing = mock.connect();
  const raw = new RawClient(routing);
  await mock.run(raw.get("a"));
  const options = { timeoutMs: 450 };
  const value = new Uint8Array(4000);
  const single = (i: number) => (i % 2 ? raw.delete("a", options) : raw.put("a", value, options));
  await mock.run(Promise.all(upTo(5000).map(single)));
  assert.is(mock.count(/Put|Delete/), 2);
  const batch = (i: number) => raw.batchDelete(["a", rowKey(i)], options);
  await mock.run(Promise.all(upTo(5000).map(batch)));
  assert.equal([...routing.held()], []);
});

test("a batch that waits for a batch or a range takes no timer for each key", async () => {
  const mock = new MockCluster("raw", 3);
  let sleeps = 0;
  const sleep: Ports["clock"]["sleep"] = (...given) => (sleeps++, mock.sleep(...given));
  const routing = mock.connect({ clock: { nowMs: () => mock.nowMs, sleep } });
  const raw = new RawClient(routing);
  const keys = upTo(5000).map((i) => rowKey(i * 20));
  for (const first of [() => raw.batchDelete(keys), () => raw.deleteRange("k", "l")]) {
    sleeps = 0;
    await mock.run(Promise.all([first(), raw.batchDelete(keys)]));
    assert.ok(sleeps < 200, `${sleeps} timers`);
  }
  assert.equal([...routing.held()], []);
});

test("a batch that waits fails only for its own values", () =>
  cluster.run(async (_, ports) => {
    const raw = connect(ports);
    const both = (h: Uint8Array | string, i: string, options = {}) =>
      raw.batchPut(new Map([["i", i as typeof h]]).set("h", h), options);
    const calls = [
      both("1", "1"),
      both("2", "2"),
      raw.batchPut([["h", "3"]], { ttlSeconds: 5 }),
      both("4", "4", { ttlSeconds: 5 }),
      raw.batchPut([["i", "5"]]),
      raw.batchPut(new Map([["i", "6"]]).set("h".repeat(9000), "6")),
    ];
    const reasons = await Promise.all(calls.map(reasonOf));
    assert.equal(reasons, ["none", "none", "refused", "refused", "none", "refused"]);
    assert.is(text(await raw.get("h")), "2");
    assert.is(text(await raw.get("i")), "5");
  }));

test("a batch that is cancelled behind another lets that one finish", () =>
  cluster.run(async (_, ports) => {
    const raw = delaying(ports, 100);
    await raw.put("j", "0");
    const batch = (value: string, options = {}) =>
      raw.batchPut(new Map([["j", value]]).set("k", value), options);
    const calls = [batch("1"), batch("2"), batch("3", { timeoutMs: 170 })];
    const [first, second, third] = await Promise.allSettled(calls);
    assert.equal([first!.status, second!.status], ["fulfilled", "fulfilled"]);
    assert.is((third as PromiseRejectedResult).reason.reason, "timeout");
    await batch("4");
    assert.equal([text(await raw.get("j")), text(await raw.get("k"))], ["4", "4"]);
  }));

test.run();
