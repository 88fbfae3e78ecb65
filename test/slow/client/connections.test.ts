/** Names that lead to the wrong node or nowhere, and watches that cannot advance. */
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { failed } from "../../../client/core/transport/call-failures.ts";
import { UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { regionErrorReply, staleCommand } from "../../../engine/region/errors.ts";
import { CONNECT_FAILED, wrongAddresses } from "../../../sim/kernel/connections.ts";
import { backoffOf, withTikv } from "../../../sim/workloads/calls.ts";
import { LOST } from "../../../sim/workloads/delayed-writes.ts";
import { libraryOf } from "../../../sim/workloads/library.ts";
import { suite } from "../../harness.ts";
import { reasonOf, ScriptedCluster } from "../../rig/client/scripted.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: connections");

const single = new SimulatedCluster("connections", 1);
const rawOf = (ports: Ports): RawClient => new RawClient(new Cluster(ports, ["pd1:1"], "raw"));

function withReconnects(ports: Ports, addresses: string[]): Ports {
  const reconnect = (address: string): void => void addresses.push(address);
  return { ...ports, transport: { ...ports.transport, reconnect } };
}

test("the answer of another store or cluster ends a connection, and no other error does", async () => {
  const cluster = new ScriptedCluster();
  const left: string[] = [];
  const raw = rawOf(withReconnects(cluster.ports, left));
  const error = { storeNotMatch: { requestStoreId: 1, actualStoreId: 2 } };
  cluster.troubles.push({ type: "lost" }, { type: "refused", message: "no" });
  await raw.get("a");
  assert.equal(left, []);
  cluster.troubles.push(
    { type: "region_error", error },
    { type: "refused", message: "the request is for cluster 7, this is 8" },
  );
  await raw.get("a");
  assert.equal(left, ["s1:1", "s1:1"]);
});

test("a client reconnects if the leader's name leads to a follower of PD", async () => {
  const { ports } = new ScriptedCluster();
  const left: string[] = [];
  const pd: typeof ports.transport.pd = (endpoint, call, options) =>
    left.length > 0 || call.method === "GetMembers"
      ? ports.transport.pd(endpoint, call, options)
      : Promise.resolve({ ok: false, reason: "lost", code: 14, message: "not leader" });
  await rawOf(withReconnects({ ...ports, transport: { ...ports.transport, pd } }, left)).get("a");
  assert.equal(left, ["pd1:1"]);
});

test("a swap that was not sent is retried, and one that was lost afterwards is not", async () => {
  const { ports } = new ScriptedCluster();
  const failures = [CONNECT_FAILED, CONNECT_FAILED];
  const raw = rawOf(
    withTikv(ports, async (...call) => failures.shift() ?? (await ports.transport.tikv(...call))),
  );
  assert.ok((await raw.compareAndSwap("a", undefined, "1")).swapped);
  failures.push(CONNECT_FAILED, LOST);
  assert.is(await reasonOf(raw.compareAndSwap("a", "1", "2")), "undetermined");
});

test("a swap that a starting store has refused is retried", async () => {
  const { ports } = new ScriptedCluster();
  const unavailable = (message: string) => failed({ code: UNAVAILABLE, message }, undefined);
  const failures = [unavailable("the store is starting")];
  const raw = rawOf(
    withTikv(ports, async (...call) => failures.shift() ?? (await ports.transport.tikv(...call))),
  );
  assert.ok((await raw.compareAndSwap("a", undefined, "1")).swapped);
  failures.push(unavailable("the connection was closed"));
  assert.is(await reasonOf(raw.compareAndSwap("a", "1", "2")), "undetermined");
});

test("a swap that is cancelled before it is sent is not undetermined", async () => {
  const signal = new Ending();
  const ports = withTikv(new ScriptedCluster().ports, () => {
    signal.abort();
    return Promise.resolve({ ...CONNECT_FAILED, reason: "cancelled" });
  });
  assert.is(await reasonOf(rawOf(ports).compareAndSwap("a", "1", "2", { signal })), "cancelled");
});

test("a commit that was never sent times out, unless an earlier attempt was lost", () =>
  single.run(async (_, ports) => {
    for (const method of ["KvPrewrite", "KvCommit"])
      for (const first of [CONNECT_FAILED, LOST]) {
        let attempts = 0;
        const own = withTikv(ports, (address, call, options) =>
          attempts === 0 && call.method !== method
            ? ports.transport.tikv(address, call, options)
            : Promise.resolve(attempts++ === 0 ? first : CONNECT_FAILED),
        );
        const closed = new Ending();
        const client = single.clientOf({ ...own, closed });
        await client.get("c");
        const t = await client.begin({ onePC: method === "KvPrewrite", asyncCommit: false });
        const expected = first === LOST ? "undetermined" : "timeout";
        await t.put(`c/${method}/${expected}`, "v");
        assert.is(await reasonOf(t.commit({ timeoutMs: 1000 })), expected, method);
        closed.abort();
      }
  }));

test("an unsent second phase times out, also after a repeated prewrite", () =>
  single.run(async (_, ports) => {
    for (const isolation of ["snapshot", "serializable"] as const) {
      let prewrites = 0;
      let isDown = false;
      const own = withTikv(ports, async (address, call, options) => {
        if (call.method === "KvPrewrite" && prewrites++ === 0)
          return { ok: true, reply: regionErrorReply(call.method, staleCommand()) };
        isDown ||= call.method === "KvCommit";
        return isDown ? CONNECT_FAILED : ports.transport.tikv(address, call, options);
      });
      const t = await single.clientOf(own).begin({ isolation, onePC: false, asyncCommit: false });
      await t.get("d");
      await t.put(`d/${isolation}`, "v");
      assert.is(await reasonOf(t.commit({ timeoutMs: 1000 })), "timeout", isolation);
      isDown = false;
      await t.settled();
    }
  }));

test("a prewrite that has met a lock is revoked, although the lock's check was not sent", () =>
  single.run(async (txn, ports) => {
    const holder = await txn.begin({ pessimistic: true });
    await holder.lockKeys(["e"]);
    let sendCopy: (() => Promise<unknown>) | undefined;
    const own = withTikv(ports, async (address, call, options) => {
      if (sendCopy !== undefined && call.method !== "KvBatchRollback") return CONNECT_FAILED;
      const send = () => ports.transport.tikv(address, call, options);
      if (call.method === "KvPrewrite") sendCopy = send;
      return send();
    });
    const t = await single.clientOf(own).begin();
    await t.put("e", "v");
    assert.is(await reasonOf(t.commit({ timeoutMs: 1000 })), "timeout");
    await t.settled();
    await holder.rollback();
    await holder.settled();
    await sendCopy!();
    assert.is(await txn.get("e"), undefined);
  }));

test("watches that share a stream to the wrong store leave it", () => {
  const simulated = new SimulatedCluster("wrong feed");
  const { world } = simulated;
  return simulated.run(async (_, ports) => {
    const { txn, cluster } = libraryOf(world, ports);
    await txn.put("a", "0");
    const { peer } = (await cluster.locate(backoffOf(cluster), "a" as Key)).route;
    const leader = world.stores.find(({ id }) => id === peer.storeId)!;
    wrongAddresses(world).set(
      leader,
      world.stores.find((one) => one !== leader)!,
    );
    const watches = Array.from({ length: 5 }, () => txn.watch({ timeoutMs: 10_000 }));
    const events = Promise.all(watches.map((watch) => watch.next()));
    await ports.clock.sleep(1000, undefined);
    wrongAddresses(world).clear();
    await txn.put("a", "1");
    for (const { value } of await events) assert.is(value?.changes.length, 1);
    for (const watch of watches) await watch.return();
  });
});

test("stalled watches warn once with the cause, also in a snapshot, and an idle one does not", () =>
  single.run(async (txn, ports) => {
    const start = (snapshot: boolean) => {
      const warnings: string[] = [];
      const client = single.clientOf({ ...ports, warn: (text) => void warnings.push(text) });
      const watches = [1, 2].map(() => client.watch({ prefix: "w", snapshot }));
      return { warnings, watches, events: Promise.all(watches.map((watch) => watch.next())) };
    };
    await txn.put("w", "0");
    const idle = start(false);
    await ports.clock.sleep(2000, undefined);
    wrongAddresses(single.world).set(single.world.stores[0]!, "nowhere");
    const stalled = [start(false), start(true)];
    await ports.clock.sleep(15_000, undefined);
    for (const { warnings } of stalled) assert.equal(warnings, []);
    await ports.clock.sleep(10_000, undefined);
    wrongAddresses(single.world).clear();
    await txn.put("w", "1");
    for (const { watches, events } of [idle, ...stalled]) {
      await events;
      for (const watch of watches) await watch.return();
    }
    assert.equal(idle.warnings, []);
    for (const { warnings } of stalled) {
      assert.is(warnings.length, 1);
      assert.match(warnings[0]!, /a watch.*store \d+: (no such host|connection refused)/);
    }
  }));

test.run();
