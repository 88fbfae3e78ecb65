/** When a connection's requests run, and which replies are dropped. */
import * as assert from "uvu/assert";
import { Key } from "../../engine/base/bytes.ts";
import {
  KeyError,
  KvPair,
  LockInfo,
  ScanLockResponse,
  ScanResponse,
} from "../../engine/protocol/gen/kvrpcpb.ts";
import { responseBytes } from "../../engine/protocol/sizes.ts";
import { AdmissionQueue, type Gate } from "../../engine/service/admission.ts";
import { ConnectionGate, localGate, SMALL_BYTES } from "../../engine/service/gates.ts";
import { suite } from "../harness.ts";
import { ManualTimers, RecordingServer } from "./fakes.ts";

const test = suite("service/admission");

const MIB = 1 << 20;

/** A request is its name, and a reply its size. At most two requests wait. */
class Connection {
  readonly outbox = { room: 1, unsentBytes: 0 };
  readonly timers = new ManualTimers();
  readonly server = new RecordingServer();
  readonly outcomes: string[] = [];
  readonly gate: Gate;
  readonly queue: AdmissionQueue;

  constructor(gate?: Gate) {
    this.gate = gate ?? new ConnectionGate(this, this.timers, Number);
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
  const { gate } = new Connection();
  assert.ok(gate.limits("KvScan", {}));
  assert.ok(gate.limits("RawCompareAndSwap", {}));
  assert.ok(gate.limits("KvPessimisticLock", { returnValues: true }));
  assert.not(gate.limits("KvPessimisticLock", { returnValues: false }));
  assert.not(gate.limits("KvCommit", {}));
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
  gate.measure("KvGet", 8 * MIB);
  assert.ok(opensBelow(7));
  gate.measure("KvGet", 10);
  assert.ok(opensBelow(8));
  for (let i = 0; i < 50; i++) gate.measure("KvGet", 10);
  assert.ok(opensBelow(outbox.room / SMALL_BYTES));
});

test("only a large reply to a read is dropped, and only without room", () => {
  const { gate, outbox } = new Connection();
  assert.is(gate.measure("RawScan", MIB), MIB);
  outbox.room = 0;
  assert.is(gate.measure("RawScan", SMALL_BYTES + 1), "repeat");
  assert.is(gate.measure("RawScan", SMALL_BYTES), SMALL_BYTES);
  for (const write of ["RawCompareAndSwap", "KvPessimisticLock"])
    assert.is(gate.measure(write, MIB), MIB, write);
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

test("in one process, each outcome starts the next call whose caller still waits", () => {
  const connection = new Connection(localGate(1));
  const { server, queue, outcomes } = connection;
  connection.ask("a", "KvPrewrite");
  connection.ask("gone").ended = true;
  connection.ask("b");
  server.waiters[0]!.cancelled!();
  for (const name of "cd") connection.ask(name);
  server.waiters[1]!.answered(MIB);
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
