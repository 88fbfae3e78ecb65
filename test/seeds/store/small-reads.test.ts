/** Large reads can fill three budgets that all connections share. A small read waits for none. */
import { Socket } from "node:net";
import * as assert from "uvu/assert";
import { Ticket } from "../../../engine/base/ids.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { AdmissionQueue } from "../../../engine/service/admission/queue.ts";
import { ReplyGate, SMALL_BYTES } from "../../../engine/service/admission/reply-gate.ts";
import { MAX_HELD_BYTES } from "../../../engine/storage/table/read-memory.ts";
import { step } from "../../../engine/store/step.ts";
import { Outbox } from "../../../runtime/http2/outbox.ts";
import { suite } from "../../harness.ts";
import { RecordingServer } from "../../rig/service/fakes.ts";
import { numberedKeys, RunningCluster } from "../../rig/store/clients.ts";
import { ManualTimers } from "../../../sim/parts/admission/timers.ts";

const test = suite("store: small reads beside large ones");

const MIB = 1 << 20;
const KEYS = numberedKeys(400);

/** A connection of a server whose budget is full. A request is its name, and a reply its size. */
function withoutRoom() {
  const outbox = new Outbox(new Socket(), { limitBytes: MIB, usedBytes: 2 * MIB }, () => {});
  const [server, timers] = [new RecordingServer(), new ManualTimers()];
  const gate = new ReplyGate({ outbox, resume: () => queue.resume() }, timers, Number);
  const queue: AdmissionQueue = new AdmissionQueue(server, gate);
  const answered = (bytes: unknown): void => outbox.count(Number(bytes));
  const ask = (method: string): void =>
    queue.admit(method, method, {
      call: {},
      ended: false,
      ticket: undefined,
      answered,
      refused() {},
    });
  return { outbox, server, timers, queue, ask };
}

test("the unsent replies of other connections leave a bounded reserve for small ones", () => {
  const { outbox, server, queue, ask } = withoutRoom();
  for (let i = 0; i < 100; i++) ask("KvGet");
  for (const waiter of server.waiters) {
    waiter.answered(SMALL_BYTES);
    queue.resume();
  }
  assert.is(outbox.unsentBytes, 128 << 10);
});

test("the reserve takes no large reply, tries that read only once, and starts no write", () => {
  const { outbox, server, timers, ask } = withoutRoom();
  for (let i = 0; i < 10; i++) ask("KvScan");
  server.waiters[0]!.answered(MIB);
  for (let i = 0; i < 10; i++) timers.advance(100);
  assert.equal([server.requests.length, outbox.unsentBytes], [1, 0]);
  const writer = withoutRoom();
  writer.ask("RawCompareAndSwap");
  assert.equal(writer.server.requests, []);
});

const scan = (context: kv.Context, limit: number): TikvCall => ({
  method: "RawScan",
  request: kv.RawScanRequest.make({ context, limit }),
});

const smallReads = (context: kv.Context): TikvCall[] => [
  { method: "RawGet", request: kv.RawGetRequest.make({ context, key: KEYS[200]! }) },
  { method: "RawBatchGet", request: kv.RawBatchGetRequest.make({ context, keys: KEYS.slice(-2) }) },
  scan(context, 2),
];

test("small reads get their blocks while other readers hold the memory for disk reads", () => {
  const cluster = new RunningCluster(1);
  cluster.put(KEYS, "v".repeat(1000));
  cluster.run(500);
  const node = cluster.nodes[0]!;
  cluster.slowDown(node, 0);
  const { reads } = node.tables;
  reads.beginStep(node.state!.waiters);
  reads.beginAttempt("read", 1e6);
  reads.read("another table", 0, 1.5 * MAX_HELD_BYTES);
  reads.endAttempt(true);
  node.state = { ...node.state!, waiters: reads.endStep([]) };
  const calls = [scan(cluster.context(), 1000), ...smallReads(cluster.context())];
  assert.equal(
    calls.map((call) => cluster.replies.has(cluster.ask(node, call))),
    [false, true, true, true],
  );
  assert.is(reads.blockingReads, 0);
});

test("small reads that a busy step has put off do not wait for the partial replies of scans", () => {
  const reads = { sliceWork: 16_384, stepWork: 65_536, resumeWork: 32_768, replyBytes: MIB / 2 };
  const cluster = new RunningCluster(1, { reads });
  cluster.put(KEYS, "v".repeat(1000));
  const { state, tables } = cluster.nodes[0]!;
  let ticket = 1e6;
  const requests = (calls: TikvCall[]) =>
    calls.map((call) => ({ type: "request", ticket: Ticket(ticket++), call }) as const);
  // The short scans count as small until their first slices.
  const scans = Array.from({ length: 60 }, (_, i) => scan(cluster.context(), i % 6 ? 200 : 60));
  let next = step(state!, cluster.now, tables, requests(scans));
  const answered = new Set<number>();
  const resume = (steps: number): void => {
    for (let i = 0; i < steps; i++) {
      next = step(next.state, cluster.now, tables, [{ type: "resume" }]);
      for (const effect of next.effects) if (effect.type === "reply") answered.add(effect.ticket);
      const held = next.state.readPool.tasks.reduce((sum, { bytes }) => sum + bytes, 0);
      assert.ok(held < 2 * reads.replyBytes);
    }
  };
  resume(30);
  const late = requests([...scans.slice(1, 6), ...smallReads(cluster.context())]);
  next = step(next.state, cluster.now, tables, late);
  resume(3);
  assert.ok(late.slice(5).every((one) => answered.has(one.ticket)));
  resume(1000);
  assert.is(answered.size, scans.length + late.length);
});

test.run();
