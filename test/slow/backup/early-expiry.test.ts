import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { composeTimestamp, type Timestamp } from "../../../engine/base/timestamp.ts";
import { earlyExpiry } from "../../../backup/core/early-expiry.ts";
import type { RestoreResult } from "../../../backup/core/restore.ts";
import { suite } from "../../harness.ts";
import { messageOf } from "../../rig/backup/fixtures.ts";
import { prefixed, Site } from "../../rig/backup/site.ts";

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

test("a cluster takes a backup from a clock that was any distance ahead, once that is accepted", async () => {
  let copies = 0;
  const property = fc.property(fc.integer({ min: 25, max: 1_000_000 }), async (hours) => {
    await v1.write(["far=1"]);
    const [backup] = await v1.backup(`far${(copies += 1)}`, { range: prefixed("far") });
    const timestamp = (backup.timestamp + composeTimestamp(hours * 3_600_000, 0)) as Timestamp;
    const addPrefix = Key(`${copies}/`);
    const restore = (allowsEarlyExpiry: boolean): Promise<RestoreResult> =>
      v1.restore([{ ...backup, timestamp }], { addPrefix, allowsEarlyExpiry });
    assert.match(await messageOf(restore(false)), /24 hours ahead.*--allow-early-expiry/);
    assert.ok((await restore(true)).commitTs > timestamp);
    assert.equal(await v1.read(addPrefix), ["far=1"]);
  });
  await fc.assert(property, { numRuns: 3, endOnFailure: true });
});

test.run();
