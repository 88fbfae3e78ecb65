/** When a connection's requests run, and which replies are dropped. */
import * as assert from "uvu/assert";
import { Key } from "../../engine/base/bytes.ts";
import {
  admission,
  dropsReply,
  hasRoom,
  MAX_WAITING,
  needsRoom,
  nextEstimate,
  SMALL_BYTES,
} from "../../engine/protocol/back-pressure.ts";
import {
  KeyError,
  KvPair,
  LockInfo,
  ScanLockResponse,
  ScanResponse,
} from "../../engine/protocol/gen/kvrpcpb.ts";
import { responseBytes } from "../../engine/protocol/sizes.ts";
import { suite } from "../harness.ts";

const test = suite("protocol/back-pressure");

const MIB = 1 << 20;

test("reads, and writes that return values, wait for room", () => {
  assert.ok(needsRoom("KvScan", {}));
  assert.ok(needsRoom("RawCompareAndSwap", {}));
  assert.ok(needsRoom("KvPessimisticLock", { returnValues: true }));
  assert.not(needsRoom("KvPessimisticLock", { returnValues: false }));
  assert.not(needsRoom("KvCommit", {}));
});

test("one request runs in any room, and none without", () => {
  assert.equal([hasRoom(0, MIB, 1), hasRoom(1, MIB, 1), hasRoom(0, MIB, 0)], [true, false, false]);
  assert.equal([hasRoom(3, MIB, 4 * MIB), hasRoom(4, MIB, 4 * MIB)], [true, false]);
});

test("a new request overtakes none that waits, and is rejected by a full queue", () => {
  assert.equal(
    [admission(0, true), admission(0, false), admission(1, true)],
    ["start", "wait", "wait"],
  );
  assert.equal(
    [admission(MAX_WAITING - 1, false), admission(MAX_WAITING, true)],
    ["wait", "reject"],
  );
});

test("the estimate rises at once and falls gradually to its floor", () => {
  let estimate = nextEstimate(SMALL_BYTES, 8 * MIB);
  assert.equal([estimate, nextEstimate(estimate, 10)], [8 * MIB, 7 * MIB]);
  for (let i = 0; i < 50; i++) estimate = nextEstimate(estimate, 10);
  assert.is(estimate, SMALL_BYTES);
});

test("only a large reply to a read is dropped, and only without room", () => {
  assert.ok(dropsReply("RawScan", SMALL_BYTES + 1, 0));
  assert.not(dropsReply("RawScan", SMALL_BYTES, -MIB));
  assert.not(dropsReply("RawScan", MIB, 1));
  for (const write of ["RawCompareAndSwap", "KvPessimisticLock"])
    assert.not(dropsReply(write, MIB, 0), write);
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
