/** When a connection's requests run, and which replies are dropped. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import {
  KeyError,
  KvPair,
  LockInfo,
  ScanLockResponse,
  ScanResponse,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { responseBytes } from "../../../engine/protocol/sizes.ts";
import { AdmissionQueue } from "../../../engine/service/admission/queue.ts";
import { needsRoom, ReplyGate, SMALL_BYTES } from "../../../engine/service/admission/reply-gate.ts";
import { suite } from "../../harness.ts";
import { RecordingServer } from "../../rig/service/fakes.ts";
import { ManualTimers } from "../../../sim/parts/admission/timers.ts";

const test = suite("service/reply-gate");

const MIB = 1 << 20;

/** A request is its name, and a reply its size. At most two requests wait. */
class Connection {
  readonly outbox = { room: 1, unsentBytes: 0 };
  readonly timers = new ManualTimers();
  readonly server = new RecordingServer();
  readonly outcomes: string[] = [];
  readonly gate: ReplyGate;
  readonly queue: AdmissionQueue;

  constructor() {
    this.gate = new ReplyGate(this, this.timers, Number);
    this.queue = new AdmissionQueue(this.server, this.gate, 2);
  }

  resume(): void {
    this.queue.resume();
  }

  ask(name: string, method = "KvGet"): { ended: boolean } {
    const waiter = {
      call: this,
      ended: false,
      ticket: undefined,
      answered: () => this.outcomes.push(`${name} answered`),
      refused: (code: number) => this.outcomes.push(`${name} refused ${code}`),
      cancelled: () => this.outcomes.push(`${name} cancelled`),
    };
    this.queue.admit(method, name, waiter);
    return waiter;
  }
}

test("reads, and writes that return values, wait for room", () => {
  assert.ok(needsRoom("KvScan", {}));
  assert.ok(needsRoom("RawCompareAndSwap", {}));
  assert.ok(needsRoom("KvPessimisticLock", { returnValues: true }));
  assert.not(needsRoom("KvPessimisticLock", { returnValues: false }));
  assert.not(needsRoom("KvCommit", {}));
});

test("one request runs in any room, and none without", () => {
  const { gate, outbox } = new Connection();
  assert.equal([gate.isOpen(0), gate.isOpen(1)], [true, false]);
  outbox.room = 0;
  assert.not(gate.isOpen(0));
});

test("a new request overtakes none that waits, and is rejected by a full queue", () => {
  const connection = new Connection();
  for (const name of "ab") connection.ask(name);
  connection.outbox.room = MIB;
  for (const name of "cd") connection.ask(name);
  connection.ask("commit", "KvCommit");
  connection.resume();
  assert.equal(connection.server.requests, ["a", "commit", "b", "c"]);
  assert.equal(connection.outcomes, ["d refused 8"]);
});

test("the estimate rises at once and falls gradually to its floor", () => {
  const { gate, outbox } = new Connection();
  outbox.room = 56 * MIB;
  const opensBelow = (running: number): boolean =>
    gate.isOpen(running - 1) && !gate.isOpen(running);
  gate.accepts("KvGet", 8 * MIB);
  assert.ok(opensBelow(7));
  gate.accepts("KvGet", 10);
  assert.ok(opensBelow(8));
  for (let i = 0; i < 50; i++) gate.accepts("KvGet", 10);
  assert.ok(opensBelow(outbox.room / SMALL_BYTES));
});

test("only a large reply to a read is dropped, and only without room", () => {
  const { gate, outbox } = new Connection();
  assert.is(gate.accepts("RawScan", MIB), true);
  outbox.room = 0;
  assert.is(gate.accepts("RawScan", SMALL_BYTES + 1), false);
  assert.is(gate.accepts("RawScan", SMALL_BYTES), true);
  for (const write of ["RawCompareAndSwap", "KvPessimisticLock"])
    assert.is(gate.accepts(write, MIB), true, write);
});

test("a dropped read runs again first, and a stuck one stops holding up the next", () => {
  const connection = new Connection();
  const { outbox, server, timers } = connection;
  for (const name of "ab") connection.ask(name);
  outbox.room = 0;
  server.waiters[0]!.answered(MIB);
  outbox.room = 1;
  timers.advance(100);
  assert.equal(server.requests, ["a", "a"]);
  timers.advance(100);
  assert.equal(
    [server.requests, connection.outcomes, timers.pending.size],
    [["a", "a", "b"], [], 0],
  );
});

test("each outcome makes room for the next call whose caller still waits", () => {
  const connection = new Connection();
  const { server, queue, outcomes } = connection;
  connection.ask("a");
  connection.ask("gone").ended = true;
  connection.ask("b");
  server.waiters[0]!.cancelled!();
  connection.resume();
  for (const name of "cd") connection.ask(name);
  server.waiters[1]!.answered(MIB);
  connection.resume();
  queue.clear();
  assert.equal(server.requests, ["a", "b", "c"]);
  assert.equal(outcomes, ["a cancelled", "b answered", "d cancelled"]);
});

test("a reply's estimate is near its encoded size, also where locks replace values", () => {
  const key = Key("k".repeat(1000));
  const locked = LockInfo.make({ key, primaryLock: key, secondaries: [key, key, key] });
  const scans = [
    KvPair.make({ key, value: new Uint8Array(5000) }),
    KvPair.make({ error: KeyError.make({ locked }) }),
  ].map((pair) => ScanResponse.make({ pairs: [pair, pair] }));
  const locks = ScanLockResponse.make({ locks: [locked] });
  for (const ratio of [
    ...scans.map((scan) => responseBytes(scan) / ScanResponse.encode(scan).length),
    responseBytes(locks) / ScanLockResponse.encode(locks).length,
  ])
    assert.ok(ratio > 0.95 && ratio < 1.05, `${ratio}`);
});

test.run();
