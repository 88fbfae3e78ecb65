/** A request that does not wait must not pass a waiting one of its own transaction. */
import * as assert from "uvu/assert";
import { AdmissionQueue } from "../../../engine/service/admission/queue.ts";
import { ReplyGate } from "../../../engine/service/admission/reply-gate.ts";
import { suite } from "../../harness.ts";
import { type CallSpec, ModelStore } from "../../../sim/parts/admission/model.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { Mutation } from "../../../engine/protocol/gen/kvrpcpb.ts";

const test = suite("service/own-transaction");

const START_TS = 1n << 40n;
const key = Key("k");
const OWN = {
  startVersion: START_TS,
  lockTs: START_TS,
  keys: [key],
  key,
  primaryKey: key,
  primaryLock: key,
  mutations: [Mutation.make({ key })],
};
const LOCK: CallSpec = {
  method: "KvPessimisticLock",
  fields: { ...OWN, forUpdateTs: START_TS, isFirstLock: true },
};
const PREWRITE: CallSpec = { method: "KvPrewrite", fields: OWN };

/** `earlier` waits behind a burst, and `later` comes on another connection. */
function race(earlier: CallSpec, method: CallSpec["method"], fields: object = {}) {
  const store = new ModelStore(30);
  const queue = store.connect();
  store.burst(queue, { method: "KvGet" }, 1000);
  const first = store.send(queue, earlier);
  const later = { method, fields: { ...OWN, forUpdateTs: START_TS, ...fields } };
  const second = store.send(store.connect(), later);
  store.run(2000);
  assert.equal([second.startedMs, store.admission.statistics().waitingBytes], [0, 0]);
  if (first.ticket === undefined) return first.isStale === true ? "dropped" : "lost";
  return first.ticket < second.ticket! ? "first" : "in turn";
}

test("a rollback drops the waiting requests for its locks", () => {
  assert.is(race(LOCK, "KVPessimisticRollback"), "dropped");
  assert.is(race(LOCK, "KVPessimisticRollback", { keys: [] }), "dropped");
  assert.is(race(LOCK, "KvBatchRollback"), "dropped");
  assert.is(race(PREWRITE, "KvBatchRollback"), "dropped");
});

test("a rollback leaves the requests for other locks alone", () => {
  assert.is(race(LOCK, "KVPessimisticRollback", { keys: ["other"] }), "in turn");
  assert.is(race(LOCK, "KVPessimisticRollback", { startVersion: START_TS + 1n }), "in turn");
  assert.is(race(LOCK, "KVPessimisticRollback", { forUpdateTs: START_TS - 1n }), "first");
  assert.is(race(PREWRITE, "KVPessimisticRollback"), "first");
});

test("a request that would miss a lock starts the waiting one first", () => {
  for (const method of ["KvCheckTxnStatus", "KvCheckSecondaryLocks", "KvCleanup"] as const)
    assert.is(race(PREWRITE, method), "first", method);
  assert.is(race({ ...PREWRITE, context: { isRetryRequest: true } }, "KvTxnHeartBeat"), "first");
});

test("lock resolution starts no request whose timeout has passed", () => {
  const outcomes = [99, 100].map((stalledMs) => {
    const store = new ModelStore(30);
    const queue = store.connect();
    store.burst(queue, { method: "KvGet" }, 1000);
    // Its caller has not been seen to leave.
    const prewrite = store.send(queue, { ...PREWRITE, timeoutMs: 100, signalMs: 1000 });
    store.timers.advance(stalledMs);
    store.send(store.connect(), { method: "KvCheckTxnStatus", fields: OWN });
    return [prewrite.startedMs, store.admission.statistics().refused.deadline];
  });
  assert.equal(outcomes, [
    [99, 0],
    [undefined, 1],
  ]);
});

test("no request passes a lock request that waits for room for its reply", () => {
  for (const method of ["KvCheckTxnStatus", "KvTxnHeartBeat"] as const) {
    const store = new ModelStore(30);
    const channel = { outbox: { room: 0, unsentBytes: 1 << 20 }, resume: () => undefined };
    const queue = new AdmissionQueue(store, new ReplyGate(channel, store.timers));
    const lock = store.send(queue, { ...LOCK, fields: { ...LOCK.fields, returnValues: true } });
    assert.is(lock.ticket, undefined);
    const later = store.send(store.connect(), { method, fields: OWN });
    assert.ok(lock.ticket! < later.ticket!, method);
  }
});

test.run();
