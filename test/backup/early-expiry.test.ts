import * as assert from "uvu/assert";
import { earlyExpiry } from "../../engine/client/backup/early-expiry.ts";
import { suite } from "../harness.ts";
import { Site } from "./site.ts";

const test = suite("backup: early expiry");

const v1 = new Site({});
const v2 = new Site({
  pd: { "keyspace.pre-alloc": ["shop", "copy"] },
  tikv: { "storage.api-version": 2 },
});

test("moving the oracle is a loss only while a value of any keyspace would expire early", async () => {
  const loss = async (site: Site, aheadMs: number, keyspace?: string): Promise<string> => {
    const nowMs = Number((await site.txn((client) => client.timestamp(), keyspace)) >> 18n);
    return (await site.run((run) => earlyExpiry(run, nowMs + aheadMs))) ?? "none";
  };
  for (const [site, keyspace, named] of [
    [v1, undefined, /, such as key "zz"$/],
    [v2, "copy", /, such as key "zz" of keyspace copy$/],
  ] as const) {
    await site.txn((client) => client.put("zz", "v", { expireInMs: 1_800_000 }), keyspace);
    assert.match(await loss(site, 7_200_000, keyspace), named);
    assert.is(await loss(site, 500, keyspace), "none");
    await site.txn((client) => client.put("zz", "v"), keyspace);
    assert.is(await loss(site, 7_200_000, keyspace), "none");
  }
});

test.run();
