/** Deletes refuse what they would ignore, and bulk writes end beside steady writers. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { commitEntries } from "../../../backup/core/transactions.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { codecs, subspace } from "../../../client/typed/index.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { fails } from "../../rig/client/table.ts";

const test = suite("client: deletes and bulk writes");
const cluster = new SimulatedCluster("deletes", 1);
const text = (bytes: Uint8Array | undefined): string => new TextDecoder().decode(bytes);

test("every call that deletes refuses an option that it would ignore", () =>
  cluster.run(async (client, ports) => {
    const raw = new RawClient(new Cluster(ports, ["unused:1"], "raw"));
    const notes = subspace("notes", { key: ["integer"], value: codecs.text });
    await client.put("kept", "x");
    await notes.put(client, [1], "x");
    const t = await client.begin();
    const calls: ((options: object) => Promise<unknown>)[] = [
      (options) => client.deleteRange({ start: "k", end: "l", ...options }),
      (options) => client.deleteRange(...([{ prefix: "k" }, options] as unknown as [object])),
      (options) => client.delete("kept", options),
      (options) => t.delete("kept", options),
      (options) => notes.clear(client, options),
      (options) => notes.clear(t, options),
      (options) => notes.delete(client, [1], options),
      (options) => raw.delete("kept", options),
      (options) => raw.batchDelete(["kept"], options),
      (options) => raw.deleteRange("k", "l", options),
    ];
    const ignored = { after: "kz", before: "k", limit: 0, reverse: true, dryRun: true, ttl: 5 };
    for (const call of calls) {
      for (const [name, value] of Object.entries(ignored))
        await fails(call({ [name]: value }), "misuse");
    }
    await fails(raw.deleteRange("a", "", { prefix: "k" } as object), "misuse");
    await t.commit();
    assert.is(text(await client.get("kept")), "x");
    assert.is(await client.deleteRange({ prefix: "k", after: undefined } as object), 1);
    assert.is(await client.transaction((own) => notes.clear(own, { prefix: [1] })), 1);
  }));

test("a write that is too large names its key and the limit", () =>
  cluster.run(async (client) => {
    const messageOf = (call: Promise<unknown>): Promise<string> => call.then(() => "", String);
    const photo = client.transaction(async (t) => {
      await t.put("caption", "small");
      await t.put("photo", new Uint8Array(9 << 20));
    });
    assert.match(await messageOf(photo), /key photo with a value of 9437184 .* limit 8388608/);
    for (const key of ["k".repeat(5 << 20), "é".repeat(3 << 20), new Uint8Array(5 << 20)])
      assert.match(await messageOf(client.put(key, "")), "limit of the client: 4194304");
  }));

const KEYS = Array.from({ length: 48 }, (_, i) => Key(`busy/${i + 10}`));

/** Each writer keeps changing two keys in different regions. All keys begin as "old". */
const besideWriters = (work: (client: TxnClient) => Promise<void>): Promise<void> =>
  cluster.run(async (client, ports) => {
    await client.transaction(async (t) => {
      for (const key of KEYS) await t.put(key, "old");
    });
    const state = { isRunning: true };
    const writers = [0, 1, 2, 3].map(async (writer) => {
      const own = cluster.clientOf(ports);
      for (let i = 0; state.isRunning; i++) {
        const at = writer * 6 + (i % 5);
        await own.transaction(async (t) => {
          for (const key of [KEYS[at]!, KEYS[47 - at]!]) await t.put(key, "new");
        });
      }
    });
    await work(client).finally(() => (state.isRunning = false));
    await Promise.all(writers);
    for await (const { key, value } of client.scan({ prefix: "busy/" }))
      assert.is.not(text(value), "old", text(key));
  });

await cluster.split(KEYS[24]!);

for (const options of [{}, { pessimistic: true }, { isolation: "serializable" }] as const) {
  test(`deleteRange ends beside writers with ${JSON.stringify(options)}`, () =>
    besideWriters(async (client) => {
      assert.is(await client.deleteRange({ prefix: "busy/", ...options }), KEYS.length);
    }));
}

test("the writes of import and restore --replace end beside writers", () =>
  besideWriters(async (client) => {
    const entries = KEYS.map((key) => ({ key, value: Uint8Array.of(1), expiresAt: 0 }));
    assert.is(await commitEntries(client, {}, entries), KEYS.length);
  }));

test.run();
