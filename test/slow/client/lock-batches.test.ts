import * as assert from "uvu/assert";
import { Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import type { Cluster } from "../../../client/core/routing/cluster.ts";
import { connectionOf } from "../../../client/core/connection.ts";
import type { Ports } from "../../../client/core/ports.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { REFUSE } from "../../../engine/mvcc/command/refuse.ts";
import { KeyError } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvReply } from "../../../engine/protocol/services.ts";
import { DENIED, UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { commit, splitAt, withTikv } from "../../../sim/workloads/calls.ts";
import { suite } from "../../harness.ts";
import { reasonOf } from "../../rig/client/scripted.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: locks in batches");
const PESSIMISTIC = { pessimistic: true };
/** The keys alternate between two regions. The first half have themselves as their values. */
const KEYS = Array.from({ length: 40 }, (_, i) => `${i % 2 === 0 ? "a" : "z"}${i}`);

async function run(
  body: (client: TxnClient, ports: Ports, sent: string[]) => Promise<void>,
): Promise<void> {
  const cluster = new SimulatedCluster("lock batches", 1);
  await cluster.split("m");
  await cluster.run(async (writer, ports) => {
    await commit(
      writer,
      KEYS.slice(0, 20).map((key) => [key, key]),
    );
    await ports.clock.sleep(500, undefined);
    const sent: string[] = [];
    const counting = withTikv(ports, (address, call, options) => {
      sent.push(call.method);
      return ports.transport.tikv(address, call, options);
    });
    await body(cluster.clientOf(counting), ports, sent);
  });
}

test("keys in any order take one request for each region, and behave as locked keys", () =>
  run(async (client, _, sent) => {
    const t = await client.begin(PESSIMISTIC);
    await client.put("a4", "newer", { onePC: true });
    await t.lockKeys([...KEYS, ...KEYS]);
    assert.is(sent.filter((method) => method === "KvPessimisticLock").length, 3);
    assert.is(keyFromBytes((await t.getForUpdate("a4"))!), "newer");
    assert.is(await t.getForUpdate("a30"), undefined);
    assert.is(await reasonOf(t.insert("z5", "v")), "exists");
    await t.insert("z31", "v");
    assert.is(
      await reasonOf(client.put("z39", "v", { ...PESSIMISTIC, timeoutMs: 500 })),
      "timeout",
    );
    await t.commit();
    assert.ok(await client.get("z31"));
  }));

test("a key that was read and then changed, created or deleted is a conflict", () =>
  run(async (client) => {
    const changes = [
      ["a6", "new"],
      ["a32", "new"],
      ["z7", undefined],
      ["other", "new"],
    ] as const;
    for (const change of changes) {
      const [early, late] = [await client.begin(PESSIMISTIC), await client.begin(PESSIMISTIC)];
      const reason = change[0] === "other" ? "none" : "conflict";
      await early.batchGet(KEYS);
      await commit(client, [change]);
      assert.is(await reasonOf(early.lockKeys(KEYS)), reason);
      await early.rollback();
      await late.lockKeys(KEYS);
      await late.batchGet(KEYS);
      assert.is(await reasonOf(late.commit()), reason);
      await late.settled();
    }
  }));

test("a call that waits for a key holds no later one, so a fixed order avoids deadlocks", () =>
  run(async (client, { clock }) => {
    const [first, second] = [await client.begin(PESSIMISTIC), await client.begin(PESSIMISTIC)];
    await first.lockKeys([KEYS[10]!]);
    const waiting = second.lockKeys(KEYS);
    await clock.sleep(500, undefined);
    await first.lockKeys(KEYS.slice(11), { timeoutMs: 500 });
    await first.commit();
    await waiting;
    assert.ok(await second.commit());
  }));

test("a refused step also releases a batch whose reply was lost before a split", async () => {
  const cluster = new SimulatedCluster("lost batch", 1);
  await cluster.split("m");
  await cluster.run(async (rival, ports) => {
    let isLost = false;
    const losing = withTikv(ports, async (address, call, options) => {
      const answer = await ports.transport.tikv(address, call, options);
      const mutations = call.method === "KvPessimisticLock" ? call.request.mutations : [];
      if (isLost || mutations[0]?.key !== "x") return answer;
      isLost = true;
      await splitAt(connectionOf(rival) as Cluster, "y");
      return { ok: false, reason: "lost", code: UNAVAILABLE, message: "connection reset" };
    });
    const first = await rival.begin(PESSIMISTIC);
    const second = await cluster.clientOf(losing).begin(PESSIMISTIC);
    await first.lockKeys(["b"]);
    const waiting = reasonOf(second.lockKeys(["a", "b", "x", "y", "z"]));
    await ports.clock.sleep(1500, undefined);
    assert.is(await reasonOf(first.lockKeys(["z"])), "none");
    await first.commit();
    assert.equal([isLost, await waiting], [true, "none"]);
    assert.ok(await second.commit());
  });
});

test("a refused step does not release the lock of a concurrent put", () =>
  run(async (client) => {
    const [rival, t] = [await client.begin(PESSIMISTIC), await client.begin(PESSIMISTIC)];
    await rival.lockKeys(["a2"]);
    await t.lockKeys(["a0"]);
    const calls = [t.put("z9", "v"), t.lockKeys(KEYS, { timeoutMs: 500 }), t.put("z11", "v")];
    assert.equal(await Promise.all(calls.map(reasonOf)), ["none", "timeout", "none"]);
    for (const key of ["z9", "z11"])
      assert.is(await reasonOf(rival.lockKeys([key], { timeoutMs: 500 })), "timeout");
    await rival.rollback();
    assert.ok(await t.commit());
  }));

test("a key outside the user's grants does not keep a rollback from releasing the others", () => {
  const cluster = new SimulatedCluster("denied lock", 1);
  return cluster.run(async (rival, ports) => {
    const denying = withTikv(ports, async (address, call, options) => {
      const { method, request } = call;
      if (method === "KvPessimisticLock" || method === "KVPessimisticRollback") {
        const keys = "keys" in request ? request.keys : request.mutations.map(({ key }) => key);
        const response = REFUSE[method](KeyError.make({ abort: DENIED }));
        if (keys.includes(Key("secret")))
          return { ok: true, reply: { method, response } as TikvReply };
      }
      return ports.transport.tikv(address, call, options);
    });
    const t = await cluster.clientOf(denying).begin(PESSIMISTIC);
    assert.is(await reasonOf(t.lockKeys(KEYS.toSpliced(20, 0, "secret"))), "refused");
    await t.rollback();
    await (await rival.begin(PESSIMISTIC)).lockKeys(KEYS, { timeoutMs: 500 });
  });
});

test.run();
