/** Probes outlive their callers, end by themselves, and end at `close`. */
import * as assert from "uvu/assert";
import { FAILOVER_MS } from "../../../client/core/calls/background.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import type { Transport } from "../../../client/core/ports.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { CANCELLED } from "../../../client/core/transport/call-failures.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { LOST } from "../../../sim/workloads/delayed-writes.ts";
import { suite } from "../../harness.ts";
import { MockCluster, rowKey } from "../../rig/client/cost/mock-cluster.ts";
import { reasonOf } from "../../rig/client/scripted.ts";

const test = suite("client: the health of servers");

/** A transport on which `delayMs` delays each request. It notes them in `sent`. */
function delaying(
  mock: MockCluster,
  delayMs: (to: string, request: object) => number,
  sent: string[] = [],
): Transport {
  const { transport } = mock.connect().ports;
  const delay = async (
    ...[to, { method, request }, { timeoutMs, signal }]: Parameters<Transport["pd" | "tikv"]>
  ) => {
    sent.push(`${to} ${method}`);
    const ms = delayMs(to, request);
    if (ms > 0) await mock.sleep(Math.min(ms, timeoutMs), signal);
    return signal?.aborted === true ? CANCELLED : ms >= timeoutMs ? LOST : undefined;
  };
  return {
    pd: async (...call) => (await delay(...call)) ?? transport.pd(...call),
    tikv: async (...call) => (await delay(...call)) ?? transport.tikv(...call),
  };
}

function within(mock: MockCluster, ms: number): { readonly signal: Ending } {
  const signal = new Ending();
  void mock.sleep(ms).then(() => signal.abort());
  return { signal };
}

test("one aborted call finds the successor of a frozen store, for all its regions", async () => {
  const [mock, frozen] = [new MockCluster("raw", 100), new Set<string>()];
  const raw = new RawClient(
    mock.connect({ transport: delaying(mock, (to) => (frozen.has(to) ? Infinity : 0)) }),
  );
  const keys = Array.from({ length: 100 }, (_, i) => rowKey(i * 1000));
  await mock.run(raw.batchGet(keys));
  frozen.add("s1");
  mock.kill("store", 2500);
  assert.is(await mock.run(reasonOf(raw.get("a", within(mock, 100)))), "cancelled");
  assert.ok(mock.nowMs < 4000);
  assert.is((await mock.run(raw.batchGet(keys, within(mock, 100)))).length, 100);
});

for (const server of ["s1", "pd1:1"]) {
  test(`the probes of ${server} end without an election, and at once after close`, async () => {
    const [mock, closed, sent] = [
      new MockCluster("transactional", 1),
      new Ending(),
      [] as string[],
    ];
    const transport = delaying(
      mock,
      (to) => (to === server && mock.nowMs > 50 ? Infinity : 0),
      sent,
    );
    const txn = new TxnClient(mock.connect({ transport, closed }));
    await mock.run(txn.get("a", within(mock, 100)));
    await mock.run(reasonOf(txn.get("a", within(mock, 100))));
    assert.ok(mock.nowMs > FAILOVER_MS && mock.nowMs < FAILOVER_MS + 2000);
    void mock.sleep(2500).then(() => {
      closed.abort();
      sent.length = 0;
    });
    await mock.run(reasonOf(txn.get("a", within(mock, 100))));
    assert.equal(sent, []);
  });
}

test("calls with less time than a lookup takes come to succeed", async () => {
  const mock = new MockCluster("raw", 1);
  const raw = new RawClient(
    mock.connect({ transport: delaying(mock, (to) => (to.startsWith("pd") ? 400 : 0)) }),
  );
  const reasons = [];
  for (let i = 0; i < 4; i++)
    reasons.push(await mock.run(reasonOf(raw.get("a", { timeoutMs: 100 }))));
  assert.equal([reasons[0], reasons[3]], ["timeout", "none"]);
});

test("replica reads avoid a slow follower until it is fast again", async () => {
  const [mock, sent] = [new MockCluster("transactional", 1), [] as string[]];
  const transport = delaying(mock, (to) => (to === "s2" && mock.nowMs < 5000 ? 400 : 0), sent);
  const txn = new TxnClient(mock.connect({ transport }));
  let failures = 0;
  while (mock.nowMs < 7000) {
    const get = txn.get("a", { replicaRead: "follower", ...within(mock, 100) });
    if ((await mock.run(reasonOf(get))) !== "none") failures += 1;
  }
  assert.is(failures, 1);
  assert.ok(sent.slice(-10).includes("s2 KvGet") && !sent.includes("s1 KvGet"));
});

test("reads that are aborted early do not move replica reads to the leader", async () => {
  const mock = Object.assign(new MockCluster("transactional", 1), { roundTripMs: 200 });
  const sent: string[] = [];
  const txn = new TxnClient(mock.connect({ transport: delaying(mock, () => 0, sent) }));
  const snapshot = await mock.run(txn.snapshot(undefined, { replicaRead: "follower" }));
  for (let i = 0; i < 30; i++)
    await mock.run(reasonOf(snapshot.get(`k${i}`, i % 3 === 2 ? within(mock, 5 * i) : {})));
  assert.equal(
    ["s1", "s2", "s3"].map((to) => sent.slice(-12).includes(`${to} KvGet`)),
    [false, true, true],
  );
});

test.run();
