import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { Cluster, REPEATABLE } from "../../../client/core/routing/cluster.ts";
import { DeleteRangeRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { ClientError, type WatchEvent } from "../../../client/index.ts";
import type { WatchOptions } from "../../../client/index.ts";
import { endpointsOf } from "../../../sim/kernel/endpoints.ts";
import { abandonLock } from "../../../sim/workloads/feed/writer.ts";
import { simulate } from "../../../proptest/index.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: watch");

const text = (bytes: Uint8Array | undefined): string =>
  bytes === undefined ? "none" : Buffer.from(bytes).toString();

async function nextOf(events: AsyncIterator<WatchEvent, void>): Promise<[bigint, string]> {
  const { commitTs, changes } = (await events.next()).value as WatchEvent;
  const lines = changes.map(
    (one) => `${text(one.key)}: ${text(one.previous)} > ${text(one.value)}`,
  );
  return [commitTs, lines.join(", ")];
}

const put = (txn: TxnClient, pairs: Readonly<Record<string, string | undefined>>): Promise<void> =>
  txn.transaction(async (transaction) => {
    for (const [key, value] of Object.entries(pairs))
      await (value === undefined ? transaction.delete(key) : transaction.put(key, value));
  });

const reasonOf = (events: AsyncIterator<WatchEvent, void>): Promise<string> =>
  events.next().then(
    () => "none",
    (error: unknown) => (error instanceof ClientError ? error.reason : String(error)),
  );

test("in rutile/sim, a watch gets whole transactions of its keyspace across a split, and resumes", async () => {
  await simulate(
    async (sim) => {
      await put(sim.txn, { "a/1": "old" });
      const events = sim.txn.watch({ prefix: "a/", snapshot: true });
      assert.is((await nextOf(events))[1], "a/1: none > old");
      await put(sim.keyspace("billing").txn, { "a/1": "other" });
      await put(sim.txn, { "a/1": "", "a/9": "nine", b: "outside" });
      const [from, first] = await nextOf(events);
      assert.is(first, "a/1: old > , a/9: none > nine");
      await sim.split("a/5");
      await put(sim.txn, { "a/1": undefined, "a/9": "ten" });
      const second = await nextOf(events);
      assert.is(second[1], "a/1:  > none, a/9: nine > ten");
      await events.return();
      const resumed = sim.txn.watch({ start: "a/", from });
      assert.is((await nextOf(resumed))[1], second[1]);
      await resumed.return();
    },
    { seed: 1, faults: [], settings: "usual", keyspace: ["shop", "billing"] },
  );
});

test("a watch clears abandoned locks, pages a backlog, holds GC for a time, and fails clearly", async () => {
  await new SimulatedCluster("watch").run(async (txn, ports) => {
    const cluster = new Cluster(ports, ["pd1:2379"], "transactional");
    const backoff = new Backoff(ports, Infinity, undefined);
    const collect = async (): Promise<bigint> => {
      const { placement } = cluster;
      return placement.advanceTransactions(backoff, Timestamp(await txn.timestamp()));
    };
    const from = await txn.timestamp();
    await abandonLock({ cluster, txn }, "k", "1");
    for (let i = 0; i < 12; i++) await put(txn, { k: `${i}` });
    const events = txn.watch({ from, bufferBytes: 2500, holdMs: 8000 });
    for (let i = 0; i < 12; i++)
      assert.is((await nextOf(events))[1], `k: ${i === 0 ? "none" : i - 1} > ${i}`);
    const later = await txn.timestamp();
    assert.ok((await collect()) < later, "the watch holds the safe point");
    await ports.clock.sleep(10_000, undefined);
    assert.ok((await collect()) > later, "the hold has expired");
    await events.return();
    assert.is(await reasonOf(txn.watch({ from })), "expired");

    const deleted = txn.watch({ prefix: "k", from: await txn.timestamp() });
    await cluster.send(backoff, Key("k"), REPEATABLE, (context) => ({
      method: "KvDeleteRange",
      request: DeleteRangeRequest.make({ context, startKey: Key("k"), endKey: Key("l") }),
    }));
    assert.is(await reasonOf(deleted), "gap");
    const wrong = [{ from: 1 }, { from: 1n << 62n }, { since: 1n }, { start: "b", end: "a" }];
    for (const options of wrong)
      assert.is(await reasonOf(txn.watch(options as WatchOptions)), "misuse");
    assert.is(await reasonOf(txn.watch({ signal: AbortSignal.abort() })), "cancelled");
  });
});

test("a watch fails before it delivers its snapshot if the cluster has no change feed", () => {
  const simulated = new SimulatedCluster("watch", 1);
  return simulated.run(async (txn, ports) => {
    await put(txn, { k: "v" });
    const transport: Ports["transport"] = {
      tikv: (...call) => ports.transport.tikv(...call),
      async pd(...call) {
        const answer = await ports.transport.pd(...call);
        if (answer.ok && answer.reply.method === "IsBootstrapped")
          Object.assign(answer.reply.response, { featureLevel: 2 });
        return answer;
      },
    };
    const older = new TxnClient(
      new Cluster({ ...ports, transport }, endpointsOf(simulated.world), "transactional"),
    );
    const first = older.watch({ snapshot: true, timeoutMs: 2000 }).next();
    assert.instance(await first.catch((error: unknown) => error), ClientError);
  });
});

test.run();
