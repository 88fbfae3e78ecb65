/** The search for keys of another kind. */
import * as assert from "uvu/assert";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { keysLeftOut } from "../../../backup/core/coverage.ts";
import type { Manifest } from "../../../backup/core/manifest.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { suite } from "../../harness.ts";
import { type Followed, withFollowed } from "../../rig/backup/followed.ts";

const test = suite("backup: keys left out");

const PLAN: Manifest = {
  ...EVERYWHERE,
  id: "id",
  clusterId: 1n,
  apiVersion: 1,
  mode: "transactional",
  keyspace: undefined,
  cf: "default",
  timestamp: ZERO_TIMESTAMP,
  base: undefined,
  files: [],
};

async function search(site: Followed, fields: Partial<Manifest> = {}): Promise<string> {
  const run = site.run();
  const sizes = { ...run.sizes, pageKeys: 1 };
  return (await keysLeftOut({ ...run, sizes }, { ...PLAN, ...fields })).join("\n");
}

/** Long values, which lie in the column family of raw keys. */
const write = ({ txn }: Followed, from: number, to: number): Promise<void> =>
  txn.transaction(async (transaction) => {
    for (let i = from; i < to; i++) await transaction.put(`doc/${100 + i}`, "v".repeat(300));
  });

const rawOf = (site: Followed): RawClient => new RawClient(site.run().connect("raw", undefined));

test("the search is complete without raw keys, and finds one in a memtable or a table", () =>
  withFollowed(async (site) => {
    await write(site, 0, 700);
    assert.is(await search(site), "");
    await rawOf(site).put("doc/500x", "1");
    assert.match(await search(site), 'such as "doc/500x"');
    await rawOf(site).delete("doc/500x");
    assert.is(await search(site), "");
    await rawOf(site).put("a", "1");
    await write(site, 0, 700);
    assert.match(await search(site), 'such as "a"');
  }));

test("a raw backup names both kinds of keys in the column family write, in either order", () =>
  withFollowed(async (site) => {
    await write(site, 0, 3);
    for (const key of ["a", "z"]) {
      await rawOf(site).put(key, "1", { columnFamily: "write" });
      assert.match(
        await search(site, { mode: "raw" }),
        /^transactional keys, .*\nraw keys of the column family write, such as "[az]"$/,
      );
      await rawOf(site).delete(key, { columnFamily: "write" });
    }
  }));

test.run();
