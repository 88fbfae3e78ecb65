/** This build reads and maintains the releases' indexes with `ofEach` or the record's key. */
import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { cpSync } from "node:fs";
import { withNodes } from "../../../bench/cluster/nodes.ts";
import type { Release } from "../../../bench/released.ts";
import { codecs, collection, type TxnClient } from "../../../client/index.ts";
import { open } from "../../../embedded/index.ts";
import { suite } from "../../harness.ts";
import { fixtureOf, releasesSince } from "../../rig/upgrade/fixture.ts";
import {
  ARTICLE_IDS,
  articleOf,
  type IndexKinds,
  indexKindsOf,
} from "../../rig/upgrade/index-kinds.ts";

const test = suite("upgrade/index kinds");

type Use = (client: TxnClient, collections: IndexKinds) => Promise<void>;

const withCopy = (release: Release, body: Use): Promise<void> =>
  withNodes(async ({ directory }) => {
    cpSync(fixtureOf(release, "index-kinds"), directory, { recursive: true });
    const { client, close } = await open(directory);
    await body(client, indexKindsOf({ codecs, collection, open })).finally(close);
  });

for (const release of releasesSince("0.13.0")) {
  test(`${release}: the indexes are read, enforced and maintained without a build`, () =>
    withCopy(release, async (client, { articles }) => {
      const { byTag, byLink, bySlug, bySiteTag } = articles.indexes;
      const green = ARTICLE_IDS.filter((id) => id % 3 === 2).length;
      equal(await byTag.count(client, { prefix: ["green"] }), 2 * green);
      equal(await bySiteTag.count(client, { prefix: ["south", "green"] }), green);
      deepStrictEqual((await byLink.get(client, ["north/old/7"]))?.key, ["north", 7]);
      deepStrictEqual((await bySlug.get(client, ["south", "slug 7"]))?.key, ["south", 7]);

      const added = articleOf(["north", 100]);
      for (const taken of [{ slug: "slug 7" }, { links: ["south/3"] }]) {
        const put = articles.put(client, ["north", 100], { ...added, ...taken });
        await rejects(put, { reason: "exists" });
      }
      await articles.delete(client, ["south", 2]);
      await articles.put(client, ["south", 5], added);
      equal(await bySiteTag.count(client, { prefix: ["south", "green"] }), green - 2);
      for (const index of Object.values(articles.indexes))
        deepStrictEqual(await index.check(client), { missing: 0, stale: 0, duplicates: 0 });
    }));
}

test("0.13.0: entries that were stored without the record's key are refused until a build", () =>
  withCopy("0.13.0", async (client, { drafts }) => {
    const { bySlug } = drafts.indexes;
    const refused = { reason: "refused", message: /bySlug\.build/ };
    await rejects(bySlug.page(client, { prefix: ["south", "slug 7"] }), refused);
    await rejects(bySlug.count(client, { prefix: ["south"] }), refused);
    await rejects(drafts.delete(client, ["south", 7]), refused);
    await bySlug.build(client);
    equal(await bySlug.count(client, { prefix: ["south"] }), ARTICLE_IDS.length);
  }));

test.run();
