import * as assert from "uvu/assert";
import { connectRaw, type CoprocessorPlugin } from "../../../client/index.ts";
import { simulate } from "../../../proptest/index.ts";
import { suite } from "../../harness.ts";

const test = suite("simulation/keyspaces");

const text = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();

test("the keyspace option gives TTL and transactions together, and connect reaches the others", async () => {
  await simulate(
    async (sim) => {
      await sim.raw.put("a", "raw", { ttlSeconds: 3 });
      await sim.split("a");
      await sim.txn.transaction((transaction) => transaction.put("a", "txn"));
      await connectRaw("pd:2379", { keyspace: "billing" }).client.put("a", "billing");
      assert.is(text(await sim.keyspace("shop").raw.get("a")), "raw");
      await sim.sleep(4000);
      assert.is(await sim.raw.get("a"), undefined);
      assert.is(text(await (await sim.txn.snapshot()).get("a")), "txn");
      assert.is(text(await sim.keyspace("billing").raw.get("a")), "billing");
      assert.match(
        await sim.keyspace("none").raw.get("a").then(text, String),
        "keyspace none does not exist",
      );
    },
    { seed: 1, faults: [], settings: "usual", keyspace: ["shop", "billing"] },
  );
});

test("a plugin sees its caller's keyspace without the prefix", async () => {
  const copy: CoprocessorPlugin = {
    async run({ storage }) {
      const keys: string[] = [];
      for await (const { key } of storage.scan()) keys.push(text(key));
      await storage.put("keys", keys.join());
    },
  };
  await simulate(
    async ({ raw, keyspace }) => {
      await raw.put("own", "");
      await keyspace("shop").raw.put("other", "");
      await raw.coprocessor("copy").next();
      assert.is(text(await raw.get("keys")), "own");
    },
    { faults: [], settings: "usual", keyspace: ["DEFAULT", "shop"], plugins: { copy } },
  );
});

test("an invalid keyspace name is refused", async () => {
  assert.match(
    await simulate(async () => "", { keyspace: "a b" }).then(() => "", String),
    "keyspace must be",
  );
});

test.run();
