/** A client that is called by the function of its own transaction. */
import * as assert from "uvu/assert";
import { simulate } from "rutile/sim";
import type { Ports } from "../../../client/core/ports.ts";
import { codecs, collection, connectTxn, subspace } from "../../../client/index.ts";
import type { RetryOptions, TxnClient } from "../../../client/index.ts";
import { observer } from "../../../client/node/tracing.ts";
import { open } from "../../../embedded/index.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { fails } from "../../rig/client/table.ts";

const test = suite("client: nested calls");

const simulated = new SimulatedCluster("nested calls", 1);
const names = subspace("names", { key: ["integer"], value: codecs.text });
const users = collection("users", {
  key: ["integer"],
  value: codecs.text,
  indexes: { byName: { key: ["string"], of: (name) => [name], unique: true } },
});

const observed = (ports: Ports): TxnClient => simulated.clientOf({ ...ports, observer });

const WRITES: readonly ((client: TxnClient, options: RetryOptions) => Promise<unknown>)[] = [
  (client, options) => client.put("k", "new", options),
  (client, options) => client.delete("k", options),
  (client, options) => client.deleteRange({ prefix: "k", ...options }),
  (client, options) => client.transaction((t) => t.put("k", "new"), options),
  (client, options) => client.transactionWithCommitTs((t) => t.insert("l", "new"), options),
  (client, options) =>
    client.transaction((t) => t.getForUpdate("k").then(() => t.delete("k")), {
      ...options,
      pessimistic: true,
    }),
  async (client, options) => {
    const t = await client.begin(options);
    await t.put("k", "new").then(() => t.commit());
  },
  (client, options) => names.put(client, [1], "new", options),
  (client, options) => names.delete(client, [1], options),
  (client, options) => names.clear(client, options),
  (client, options) => users.put(client, [1], "new", options),
  (client, options) => users.insert(client, [2], "new", options),
  (client, options) => users.delete(client, [1], options),
  (client, options) => users.clear(client, options),
];

async function contentOf(client: TxnClient): Promise<string> {
  const pairs: unknown[] = [];
  for await (const { key, value } of client.scan()) pairs.push(`${key.join()}=${value.join()}`);
  return pairs.join(" ");
}

test("each write is refused without an effect, unless it is separate", () =>
  simulated.run(async (_, ports) => {
    const client = observed(ports);
    for (const write of WRITES) {
      await Promise.all([client.put("k", "old"), client.delete("l"), users.delete(client, [2])]);
      await Promise.all([names.put(client, [1], "old"), users.put(client, [1], "old")]);
      const before = await contentOf(client);
      const refused = client.transaction((t) => t.get("k").then(() => write(client, {})));
      assert.match((await fails(refused, "misuse")).message, "{ separate: true }");
      assert.is(await contentOf(client), before, String(write));
      await client.transaction(() => write(client, { separate: true }));
      assert.is.not(await contentOf(client), before, String(write));
    }
  }));

test("reads, concurrent writes, later writes and other clients are valid", () =>
  simulated.run(async (_, ports) => {
    const [client, other] = [observed(ports), observed(ports)];
    const putAfter = (ms: number) =>
      ports.clock.sleep(ms, undefined).then(() => client.put("k", "x"));
    const calls = [putAfter(200)];
    await client.transaction(async () => {
      await calls[0];
      await other.put("k", "y");
      assert.is((await client.batchGet(["k"])).length, 1);
      await Promise.all([client.get("k"), names.scan(client).next(), users.count(client)]);
      await client.transaction((t) => t.get("k"));
      await (await client.begin()).commit();
      calls.push(putAfter(200));
    });
    await Promise.all(calls);
    const through = client.transaction(() => other.transaction(() => client.put("k", "z")));
    await fails(through, "misuse");
    await fails(
      client.transaction((t) => t.put("k", "z", { separate: true } as object)),
      "misuse",
    );
  }));

const nestedPut = (client: TxnClient): Promise<unknown> =>
  fails(
    client.transaction(() => client.put("k", "v")),
    "misuse",
  );

test("embedded and simulated clients refuse it too", async () => {
  const { client, close } = await open(":memory:");
  await nestedPut(client).finally(close);
  await simulate(
    async ({ txn }) => {
      await nestedPut(txn);
      await nestedPut(connectTxn("pd:2379").client);
      await nestedPut((await open(":memory:")).client);
    },
    { seed: 1, faults: [] },
  );
});

test.run();
