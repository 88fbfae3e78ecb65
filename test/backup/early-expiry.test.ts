import * as assert from "uvu/assert";
import { Key } from "../../engine/base/bytes.ts";
import { composeTimestamp, type Timestamp } from "../../engine/base/timestamp.ts";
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

test("a restore from a clock that is ahead refuses to end other values, unless that is accepted", async () => {
  await v1.write(["a=1"]);
  const [backup] = await v1.backup("ahead", { range: { start: Key("a"), end: Key("b") } });
  const timestamp = (backup.timestamp + composeTimestamp(7_200_000, 0)) as Timestamp;
  const restore = (allowsEarlyExpiry: boolean): Promise<unknown> =>
    v1.restore([{ ...backup, timestamp }], { addPrefix: Key("copy/"), allowsEarlyExpiry });
  await v1.txn((client) => client.put("session", "v", { expireInMs: 1_800_000 }));
  assert.match(String(await restore(false).catch(String)), /"session".*--allow-early-expiry/);
  assert.equal([await v1.read("copy/"), await v1.read("session")], [[], ["=v"]]);
  await restore(true);
  assert.equal([await v1.read("copy/"), await v1.read("session")], [["a=1"], []]);
});

test.run();
