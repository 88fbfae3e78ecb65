/** The stages of a request's time, and the slow log and the replies that report them. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import * as idMap from "../../../engine/base/id-map.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import { queueOf } from "../../../engine/base/queue.ts";
import { Context, PrewriteResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { TIKV_SERVICE } from "../../../engine/protocol/services.ts";
import { Entry } from "../../../engine/service/admission/entry.ts";
import { initialFlow } from "../../../engine/store/flow/state.ts";
import type { StoreEffect, StoreState } from "../../../engine/store/index.ts";
import { noLocks } from "../../../engine/store/locks/state.ts";
import { EMPTY_POOL } from "../../../engine/store/reads/state.ts";
import { emptyScheduler } from "../../../engine/store/scheduler/state.ts";
import { type Fields, openLog } from "../../../runtime/log.ts";
import { timedMethod } from "../../../server/timing/methods.ts";
import { RequestTimer } from "../../../server/timing/request-timer.ts";
import { MAX_LINES, SlowLog, WINDOW_MS } from "../../../server/timing/slow-log.ts";
import { SYNC, Trace } from "../../../server/timing/trace.ts";
import { suite } from "../../harness.ts";
import { prewriteCall } from "../../rig/store/calls.ts";

const test = suite("server/slow requests");

const ticket = Ticket(1);
const call = prewriteCall(Context.make({ regionId: 2 }), "the-key", "the-value", 77n);

/** A store whose region 2 has the request's entry at index 5, unless flow control holds it. */
function stateWith(raft: { durable: number; commit: number } | "throttled"): StoreState {
  const held = raft === "throttled" ? [{ write: { type: "transactional", ticket } }] : [];
  const replica = { raft, reads: [], pending: [{ index: 5, callers: [{ ticket }] }] };
  return {
    scheduler: emptyScheduler(),
    locks: noLocks(),
    flow: { ...initialFlow(0), queue: queueOf(held) },
    readPool: EMPTY_POOL,
    replicas: {
      byId: held.length > 0 ? idMap.empty() : idMap.set(idMap.empty<object>(), 2, replica),
    },
  } as unknown as StoreState;
}

/** The write waits 100 ms for admission. Each of its steps takes 1 ms. */
function timedWrite(
  agent: string,
  end: "answer" | "cancel",
): { lines: Fields[]; response?: PrewriteResponse } {
  const lines: Fields[] = [];
  let nowMs = 100;
  const logger = {
    log: (_: string, __: string, fields = {}) => void lines.push(fields),
    close() {},
  };
  const timer = new RequestTimer(new SlowLog(logger, 1000), () => nowMs);
  const step = (begunMs: number, state: StoreState, effects: unknown[] = []): void => {
    nowMs = begunMs + 1;
    const inputs = begunMs === 110 ? [{ type: "request", ticket, call } as const] : [];
    timer.stepped(state, begunMs, inputs, effects as StoreEffect[]);
  };
  const queued = { sequence: 1, queuedAtMs: 0, waiter: { call: { agent } } };
  timer.asked(
    ticket,
    call.method,
    call.request,
    Object.assign(Object.create(Entry.prototype) as Entry, queued),
  );
  step(110, stateWith("throttled"));
  step(130, stateWith({ durable: 4, commit: 4 }));
  if (end === "cancel") {
    nowMs = 5131;
    timer.dropped(ticket, "cancelled");
    return { lines };
  }
  step(430, stateWith({ durable: 5, commit: 4 }));
  step(1131, stateWith({ durable: 5, commit: 5 }), [{ type: "reply", ticket }]);
  return { lines, response: timer.answered(ticket, PrewriteResponse.make()) as PrewriteResponse };
}

const defined = (fields: Fields | undefined): object =>
  Object.fromEntries(Object.entries(fields ?? {}).filter(([, value]) => value !== undefined));

function endedTrace(arrivedAtMs: number, ms: number): Trace {
  const trace = new Trace(call.method, call.request, undefined, arrivedAtMs);
  trace.enter(SYNC, arrivedAtMs);
  trace.enter(SYNC, arrivedAtMs + ms);
  return trace;
}

test("the stages of a write add up to its total, in the log and in its reply", () => {
  const { lines, response } = timedWrite("grpc-go/1.64.0", "answer");
  assert.equal(lines.map(defined), [
    {
      method: "KvPrewrite",
      total_ms: 1132,
      cause: "replication",
      queue_ms: 110,
      throttle_ms: 20,
      read_ms: 1,
      sync_ms: 300,
      replication_ms: 700,
      apply_ms: 1,
      region: 2,
      start_ts: 77n,
      key: "the-key",
      keys: 1,
      outcome: "answered",
    },
  ]);
  const { timeDetailV2, writeDetail } = response!.execDetailsV2!;
  assert.is(timeDetailV2?.totalRpcWallTimeNs, 1132e6);
  assert.equal([writeDetail?.persistLogNanos, writeDetail?.commitLogNanos], [300e6, 1000e6]);
});

test("Rutile's own client gets no times that it has not asked for", () => {
  assert.is(timedWrite("rutile/2", "answer").response!.execDetailsV2, undefined);
});

test("a request whose caller has given up is logged with the stage that held it", () => {
  const [line] = timedWrite("rutile/2", "cancel").lines;
  assert.equal(
    [line?.["outcome"], line?.["cause"], line?.["sync_ms"]],
    ["cancelled", "sync", 5000],
  );
});

test("each response that has the field gets times", () => {
  for (const [name, { response }] of Object.entries(TIKV_SERVICE.methods)) {
    const hasField = "execDetailsV2" in response.make();
    assert.is(timedMethod(name).hasDetails, hasField, name);
  }
});

test("the slow log has a bounded rate, and counts what it leaves out", () => {
  const lines: Fields[] = [];
  const log = new SlowLog({ log: (_, __, fields = {}) => void lines.push(fields), close() {} }, 50);
  log.observe(endedTrace(0, 49), "answered");
  for (let i = 0; i < 100; i++) log.observe(endedTrace(i, 50), "answered");
  assert.is(lines.length, MAX_LINES);
  log.observe(endedTrace(WINDOW_MS, 50), "answered");
  assert.is(lines.at(-1)?.["skipped"], 100 - MAX_LINES);
  assert.is(log.counts[SYNC], 101);
});

test("the slow log redacts keys, and never has a value", () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-slow-"));
  try {
    for (const [redaction, shown] of [
      ["off", "the-key"],
      ["on", "?"],
      ["marker", "‹the-key›"],
    ] as const) {
      const path = join(directory, redaction);
      const logger = openLog("info", path, "text", undefined, redaction);
      new SlowLog(logger, 0).observe(endedTrace(0, 1), "answered");
      logger.close();
      const line = readFileSync(path, "utf8");
      assert.ok(line.includes(`[key=${shown}]`), line);
      assert.not.match(line.replace(shown, ""), "the-");
    }
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test.run();
