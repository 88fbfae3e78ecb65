/** The warning for a client that is called by the body of its own transaction. */
import * as assert from "uvu/assert";
import type { Ports } from "../../engine/client/ports.ts";
import { codecs, subspace, type TxnClient } from "../../runtime/client/index.ts";
import { observer } from "../../runtime/client/tracing.ts";
import { suite } from "../harness.ts";
import { SimulatedCluster } from "./simulated.ts";

const test = suite("client: nested calls");

const simulated = new SimulatedCluster("nested calls", 1);
const names = subspace("names", { key: ["integer"], value: codecs.text });

function observed(ports: Ports): { client: TxnClient; warned: string[] } {
  const warned: string[] = [];
  const warn = (text: string): void => void warned.push(/client\.(\w+)/.exec(text)?.[1] ?? text);
  return { client: simulated.clientOf({ ...ports, observer, warn }), warned };
}

const CALLS: Record<string, (client: TxnClient) => Promise<unknown>> = {
  put: (client) => names.put(client, [1], "x"),
  get: (client) => client.get("k"),
  getWithCommitTs: (client) => client.getWithCommitTs("k"),
  batchGet: (client) => client.batchGet(["k"]),
  scan: (client) => names.scan(client).next(),
  delete: (client) => client.delete("k"),
  deleteRange: (client) => client.deleteRange({ prefix: "k" }),
  begin: async (client) => (await client.begin()).rollback(),
  transaction: (client) => client.transaction((t) => t.get("k")),
  transactionWithCommitTs: (client) => client.transactionWithCommitTs((t) => t.get("k")),
};

test("each method works, and warns once", () =>
  simulated.run(async (_, ports) => {
    const { client, warned } = observed(ports);
    await client.transaction(async (t) => {
      await t.get("k");
      for (const call of [...Object.values(CALLS), CALLS["put"]!]) await call(client);
    });
    assert.equal(warned, Object.keys(CALLS));
    assert.is(await names.get(client, [1]), "x");
  }));

test("concurrent calls, later calls, snapshots and other clients get no warning", () =>
  simulated.run(async (_, ports) => {
    const [{ client, warned }, other] = [observed(ports), observed(ports)];
    const getAfter = (ms: number) => ports.clock.sleep(ms, undefined).then(() => client.get("k"));
    const calls = [getAfter(200)];
    await client.transaction(async () => {
      await calls[0];
      await other.client.transaction((t) => t.put("k", "x"));
      await (await client.snapshot(await client.timestamp())).get("k");
      calls.push(getAfter(200));
    });
    await Promise.all(calls);
    assert.equal([warned, other.warned], [[], []]);
    await client.transaction(() => other.client.transaction(() => client.get("k")));
    assert.equal([warned, other.warned], [["get"], []]);
  }));

test.run();
