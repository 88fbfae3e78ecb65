/** Directories that the releases wrote open whole, and again after the feature level has risen. */
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import type { Release } from "../../bench/released.ts";
import { hex, Key } from "../../engine/base/bytes.ts";
import { LATEST_LEVEL } from "../../engine/base/features.ts";
import { encodeMemcomparable } from "../../engine/base/memcomparable.ts";
import { Timestamp } from "../../engine/base/timestamp.ts";
import { connectRaw, connectTxn } from "../../runtime/client/index.ts";
import { etcdValueOf, placementOf } from "../backup/placement.ts";
import { suite } from "../harness.ts";
import {
  DELETED,
  type Facts,
  fixtureOf,
  KEYSPACE,
  type Kind,
  MEMBER_TOML,
  PAIRS,
  storeToml,
  TTL_SECONDS,
} from "./fixture.ts";
import { type Node, until, withNodes } from "./nodes.ts";

const test = suite("upgrade/directories");

async function pairsOf(
  scan: AsyncIterable<{ key: Uint8Array; value: Uint8Array }>,
): Promise<string[][]> {
  const pairs: string[][] = [];
  for await (const { key, value } of scan)
    pairs.push([key, value].map((bytes) => Buffer.from(bytes).toString()));
  return pairs;
}

const withFixture = (
  release: Release,
  kind: Kind,
  body: (member: Node, store: Node, facts: Facts) => Promise<void>,
): Promise<void> =>
  withNodes(async (nodes) => {
    cpSync(fixtureOf(release, kind), nodes.directory, { recursive: true });
    const facts = JSON.parse(readFileSync(join(nodes.directory, "facts.json"), "utf8")) as Facts;
    const member = await nodes.member("pd", MEMBER_TOML);
    const store = await nodes.store("store", [member], storeToml(kind));
    await Promise.all([member.start(), store.start()]);
    await until("the level rises", async () => (await member.level()) === LATEST_LEVEL);
    assert.is((await member.api<{ id: number }>("cluster")).id, facts.clusterId);
    if (release !== "0.1.0") {
      assert.equal(await placementOf(member.address), facts.placement);
      assert.is(await etcdValueOf(member.address), "on");
    }
    await body(member, store, facts);
  });

for (const release of ["0.1.0", "0.2.0"] as const) {
  test(`${release}: tables, the log tail, old versions, locks and the catalog are kept`, () =>
    withFixture(release, "txn", async (member, _, facts) => {
      const { client, close } = connectTxn([member.address]);
      try {
        const committed = [
          ["lock/primary", "1"],
          ["lock/secondary", "1"],
        ];
        assert.equal(await pairsOf((await client.snapshot()).scan()), [
          ...PAIRS.slice(DELETED),
          ...committed,
        ]);
        const old = await client.snapshot(Timestamp(BigInt(facts.beforeDeletes)));
        assert.equal(await pairsOf(old.scan()), PAIRS);
        // The borders of placement rules, from `t` on, may split further regions.
        const starts = (await member.regionStarts()).filter((start) => start < "74");
        assert.equal(starts, ["", hex(encodeMemcomparable(Key("key/1080"))).toUpperCase()]);
        assert.is(
          (await member.api<{ gc_safe_point: number }>("gc/safepoint")).gc_safe_point,
          Number(facts.safePoint),
        );
      } finally {
        close();
      }
    }));

  test(`${release}: raw values keep their expiry, and the store remembers the new level`, () =>
    withFixture(release, "ttl", async (member, store, facts) => {
      const { client, close } = connectRaw([member.address]);
      try {
        await until("the store knows the level", () =>
          store.log.includes("the feature level has risen"),
        );
        await client.put("new", "1");
        await store.stop("SIGKILL");
        await store.start();
        assert.equal(await pairsOf(client.scan()), [...PAIRS.slice(DELETED), ["new", "1"]]);
        const expiry = Date.now() / 1000 + ((await client.ttl("key/1020")) ?? 0);
        assert.ok(Math.abs(expiry - facts.writtenSeconds - TTL_SECONDS) < 120);
        assert.not.match(store.log, "the feature level has risen");
      } finally {
        close();
      }
    }));
}

test("0.2.0: a keyspace keeps its raw and its transactional keys", () =>
  withFixture("0.2.0", "keyspaces", async ({ address }) => {
    const raw = connectRaw([address], { keyspace: KEYSPACE });
    const txn = connectTxn([address], { keyspace: KEYSPACE });
    try {
      assert.equal(await pairsOf(raw.client.scan()), PAIRS.slice(DELETED, 2 * DELETED));
      assert.ok(((await raw.client.ttl("key/1010")) ?? 0) > 0);
      assert.equal(
        await pairsOf((await txn.client.snapshot()).scan()),
        PAIRS.slice(0, 2 * DELETED),
      );
    } finally {
      raw.close();
      txn.close();
    }
  }));

test.run();
