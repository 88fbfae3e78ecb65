/** The option `priority` of connections and transactions. */
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import type { Priority } from "../../../client/core/ports.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { CommandPri, type Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { connectRaw, connectTxn } from "../../../client/index.ts";
import { DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { runSeed } from "../../../sim/run.ts";
import { valuesOf } from "../../../sim/workloads/calls.ts";
import { withCalls } from "../../../sim/workloads/library.ts";
import { compileScenario } from "../../../proptest/scenarios/compile.ts";
import type { ScenarioDefinition } from "../../../proptest/index.ts";
import { suite } from "../../harness.ts";
import { observed, releases } from "../../rig/client/collection-support.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client/priority");

const contextOf = ({ request }: TikvCall): Context | undefined =>
  (request as { readonly context?: Context } | undefined)?.context;

/** Each of `methods` is among the calls, and all calls have the priority. */
function assertPriority(calls: readonly TikvCall[], priority: CommandPri, methods: string): void {
  const others = calls.filter((call) => contextOf(call)?.priority !== priority);
  assert.is(others.map(({ method }) => method).join(), "");
  for (const name of methods.split(" "))
    assert.ok(
      calls.some(({ method }) => method === name),
      name,
    );
}

async function runTransactions(txn: TxnClient, priority: Priority | undefined): Promise<void> {
  const modes = [
    {},
    { asyncCommit: false },
    { pessimistic: true },
    { isolation: "serializable" },
  ] as const;
  for (const [i, mode] of modes.entries()) {
    const t = await txn.begin({ ...mode, priority });
    await t.get("b");
    await t.batchGet(["c", "d"]);
    await valuesOf(t.scan({ prefix: "e" }));
    for (const key of [`a${i}`, `z${i}`]) await t.put(key, "v");
    await t.commit();
  }
  const abandoned = await txn.begin({ pessimistic: true, priority });
  await abandoned.getForUpdate("f");
  await abandoned.rollback();
  await txn.put("g", "v", { priority });
  await txn.deleteRange({ prefix: "g", priority });
  // The retry after a conflict locks its keys first.
  let attempts = 0;
  await txn.transaction(
    async (t) => {
      await t.get("h");
      if (attempts++ === 0) await txn.put("h", "rival", { priority });
      await t.put("h", "v");
    },
    { priority },
  );
}

const cluster = new SimulatedCluster("priority", 1, { mergeIntervalMs: 3_600_000 });
await cluster.split("m");

for (const [ofConnection, ofTransaction, expected] of [
  [undefined, undefined, "Normal"],
  ["low", undefined, "Low"],
  [undefined, "high", "High"],
  ["low", "normal", "Normal"],
] as const) {
  test(`${ofConnection} and a transaction's ${ofTransaction} give each request ${expected}`, () =>
    cluster.run(async (_, ports) => {
      const calls: TikvCall[] = [];
      const own = { ...ports, priority: ofConnection };
      const noting = withCalls(own, (call) => {
        calls.push(call);
        return call;
      });
      await runTransactions(cluster.clientOf(noting), ofTransaction);
      await ports.clock.sleep(500, undefined);
      const methods = "KvGet KvBatchGet KvScan KvPessimisticLock KvPrewrite KvCommit";
      assertPriority(calls, CommandPri[expected], methods);
    }));
}

test("a build and a check give their priority to the reads of records and entries", () =>
  cluster.run(async (client, given) => {
    const { plain, parcels } = releases();
    const { ports, seen } = observed(given);
    const own = cluster.clientOf(ports);
    await plain.put(client, [1], { code: "a", depot: "x" });
    await parcels.indexes.byDepot.build(own, { priority: "low" });
    await parcels.indexes.byDepot.check(own, { priority: "low" });
    const bulk = seen.calls.filter(({ method }) => method !== "KvGet");
    assertPriority(bulk, CommandPri.Low, "KvScan KvPrewrite");
  }));

for (const [connect, methods] of [
  [connectRaw, "RawPut RawGet"],
  [connectTxn, "KvPrewrite KvGet"],
] as const) {
  test(`${connect.name} gives its requests its priority`, async () => {
    const calls: TikvCall[] = [];
    let isCalling = false;
    const definition: ScenarioDefinition<unknown> = {
      cluster: { stores: 1, members: 1 },
      duration: "1s",
      faults: [],
      workload: {
        clients: 1,
        operations: {
          async call({ sleep }) {
            const { client } = connect("127.0.0.1:1", { priority: "low" });
            isCalling = true;
            await client.put("k", "v");
            await client.get("k");
            isCalling = false;
            await sleep(1000);
          },
        },
      },
    };
    const scenario = compileScenario(definition);
    const onCall = (call: unknown): void => {
      if (isCalling && contextOf(call as TikvCall) !== undefined) calls.push(call as TikvCall);
    };
    const { violation } = await runSeed(scenario, "1", drain, { ...DEFAULT_OPTIONS, onCall });
    assert.is(violation, undefined);
    assertPriority(calls, CommandPri.Low, methods);
  });
}

test.run();
