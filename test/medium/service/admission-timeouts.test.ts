/** Admission of callers that state a `grpc-timeout` and repeat their expired calls. */
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import {
  type CallSpec,
  type ModelCall,
  ModelStore,
  served,
} from "../../../sim/parts/admission/model.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { Mutation } from "../../../engine/protocol/gen/kvrpcpb.ts";

const test = suite("service/admission-timeouts");

test("raw writes with a grpc-timeout are refused early in a spike, so that others succeed", () => {
  const store = new ModelStore(30);
  store.latencyMs = 100;
  const put: CallSpec = { method: "RawPut", grpcTimeoutMs: 1000 };
  const calls = store.offer([store.connect()], put, 2, 6000).filter(({ sentMs }) => sentMs > 3000);
  store.run(1000);
  assert.ok(served(calls) >= 0.9 * 3 * store.capacity(put));
  assert.ok(calls.every(({ isServed, busy, isStale }) => isServed || (busy && isStale)));
});

test("a slow store keeps its long turns, and still protects callers with a grpc-timeout", () => {
  const store = new ModelStore(30);
  store.overheadMs = 320;
  const put: CallSpec = { method: "RawPut", grpcTimeoutMs: 4000 };
  const calls = store.offer([store.connect()], put, 0.2, 20_000);
  assert.ok(calls.some(({ busy }) => busy !== undefined));
  const servedOfBurst = (spec: CallSpec) => {
    const other = new ModelStore(10);
    other.overheadMs = 30;
    const burst = other.burst(other.connect(), spec, 4 * other.capacity(spec));
    other.run(1900);
    return served(burst);
  };
  assert.is(servedOfBurst({ ...put, grpcTimeoutMs: 2000 }), servedOfBurst({ method: "RawPut" }));
});

test("a burst whose callers repeat their expired calls is served, and is no overload", () => {
  const store = new ModelStore(30);
  const queue = store.connect();
  const put: CallSpec = { method: "RawPut", grpcTimeoutMs: 1000 };
  let calls = store.burst(queue, put, 4 * store.capacity(put));
  for (let attempt = 0; attempt < 6; attempt++) {
    store.run(1200);
    assert.ok(calls.every(({ busy }) => busy === undefined));
    const left = calls.length - served(calls);
    calls = store.offer([queue], put, 20, (50 * left) / store.capacity(put));
  }
  assert.is(calls.length, 0);
  // Now each call is repeated after a short pause.
  store.offer([queue], put, 0.5, 1000);
  calls = store.burst(queue, put, 4 * store.capacity(put));
  for (let ms = 0; ms < 7000; ms += 10) {
    store.run(10);
    assert.ok(calls.every(({ busy }) => busy === undefined));
    const isDue = (call: ModelCall) => !call.isServed && store.timers.nowMs() >= call.leavesMs + 50;
    calls = calls.map((call) => (isDue(call) ? store.send(queue, put) : call));
  }
  assert.is(served(calls), calls.length);
});

test("a burst that takes part of a timeout to arrive is no overload either", () => {
  const put: CallSpec = { method: "RawPut", grpcTimeoutMs: 1000 };
  for (const forMs of [100, 400, 700]) {
    const store = new ModelStore(30);
    const queue = store.connect();
    let calls = store.offer([queue], put, 4000 / forMs, forMs);
    for (let ms = 0; ms < 11_000 && served(calls) < calls.length; ms += 10) {
      store.run(10);
      if (calls.some(({ busy }) => busy)) assert.unreachable(`a burst of ${forMs} ms is refused`);
      const isDue = (call: ModelCall) => !call.isServed && store.timers.nowMs() >= call.leavesMs;
      calls = calls.map((call) => (isDue(call) ? store.send(queue, put) : call));
    }
    assert.is(served(calls), calls.length);
  }
});

test("a stall fails no call of a steady loader that repeats its expired calls", () => {
  const put: CallSpec = { method: "RawPut", grpcTimeoutMs: 2000 };
  for (const [latencyS, stallMs] of [
    [1, 2200],
    [1, 1300],
    [0.7, 5000],
    [1.7, 500],
  ] as const) {
    const store = new ModelStore(30);
    const queue = store.connect();
    let lanes = store.burst(queue, put, latencyS * store.capacity(put));
    let repeats = 0;
    for (let ms = 0; ms < 16_000; ms += 10) {
      if (ms === 3900) store.burst(queue, { method: "RawPut", timeoutMs: 2000 }, 20);
      if (ms === 4000) store.busyUntilMs = ms + stallMs;
      store.run(10);
      lanes = lanes.map((call) => {
        if (call.busy) assert.unreachable(`refused at ${ms} ms, with a stall of ${stallMs} ms`);
        if (!call.isServed && store.timers.nowMs() < call.leavesMs) return call;
        if (!call.isServed) repeats += 1;
        return store.send(queue, put);
      });
    }
    assert.ok(repeats > 4, `a stall of ${stallMs} ms expires ${repeats} calls`);
  }
});

test("a steady loader that loses a few calls to its timeout is not refused", () => {
  const put: CallSpec = { method: "RawPut", grpcTimeoutMs: 2000 };
  const store = new ModelStore(30);
  const queue = store.connect();
  store.latencyMs = 10;
  let lanes = store.offer([queue], put, 6, 300);
  let repeats = 0;
  for (let ms = 0; ms < 10_000; ms += 5) {
    store.run(5);
    lanes = lanes.map((call) => {
      if (call.busy) assert.unreachable(`refused at ${ms} ms`);
      if (!call.isServed && store.timers.nowMs() < call.leavesMs) return call;
      if (!call.isServed) repeats += 1;
      return store.send(queue, put);
    });
  }
  assert.ok(repeats > 4, `${repeats} calls expire`);
});

test("a loader whose queue exceeds its timeout needs no more repeats than the Rust client makes", () => {
  const fields = { mutations: [Mutation.make({ key: Key("k") })] };
  const spec: CallSpec = { method: "KvPrewrite", fields, grpcTimeoutMs: 2000 };
  const store = new ModelStore(10);
  const queue = store.connect();
  store.latencyMs = 100;
  let lanes = store.offer([queue], spec, 10, 220).map((call) => ({ call, repeats: 0, dueMs: 0 }));
  let refusals = 0;
  for (let ms = 0; ms < 25_000; ms += 10) {
    store.run(10);
    lanes = lanes.map((lane) => {
      const { call, repeats } = lane;
      if (call.isServed) return { call: store.send(queue, spec), repeats: 0, dueMs: 0 };
      if (!call.busy && store.timers.nowMs() < call.leavesMs) return lane;
      if ((call.busy && !call.isStale) || repeats === 10)
        assert.unreachable(`a call fails at ${ms} ms, after ${repeats} repeats`);
      lane.dueMs ||= ms + Math.min(500, 2 << repeats);
      if (ms < lane.dueMs) return lane;
      if (call.busy) refusals += 1;
      return { call: store.send(queue, spec), repeats: repeats + 1, dueMs: 0 };
    });
  }
  assert.ok(refusals > 100, `${refusals} refusals`);
});

test("a unary call that also states its timeout is refused as a batched one is", () => {
  const store = new ModelStore(30);
  const swap: CallSpec = { method: "RawCompareAndSwap", timeoutMs: 1000, grpcTimeoutMs: 1000 };
  const calls = store.offer([store.connect()], swap, 2, 5000).filter(({ sentMs }) => sentMs > 3000);
  store.run(1000);
  assert.ok(calls.every(({ isServed, busy, isStale }) => isServed || (busy && !isStale)));
});

test("a caller with a grpc-timeout does not hide a spike that follows a backlog", () => {
  const store = new ModelStore(30);
  const queue = store.connect();
  store.offer([store.connect()], { method: "RawPut", timeoutMs: 60_000 }, 60, 200);
  store.send(store.connect(), { method: "RawPut", grpcTimeoutMs: 2000 });
  store.run(7000);
  const spike = store.offer([queue], { method: "KvPrewrite", signalMs: 1000 }, 1, 4000);
  assert.ok(spike.some(({ busy }) => busy !== undefined));
});

test("callers that have stopped giving up begin no overload", () => {
  const store = new ModelStore(30);
  const queue = store.connect();
  const put: CallSpec = { method: "RawPut", grpcTimeoutMs: 2000 };
  const calls = store.offer([queue], put, 2, 1000);
  store.burst(queue, { ...put, signalMs: 500, context: { signalAgeMs: 1300 } }, 64);
  calls.push(...store.offer([queue], put, 1, 5000));
  store.run(2000);
  assert.is(served(calls), calls.length);
});

test.run();
