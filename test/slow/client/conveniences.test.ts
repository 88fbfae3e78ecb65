/** Range deletion, commit timestamps and disposal. */
import * as assert from "uvu/assert";
import type { DeleteRangeOptions } from "../../../client/core/txn/delete-range.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { codecs, subspace } from "../../../client/typed/index.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { fails } from "../../rig/client/table.ts";

const test = suite("client: range deletion, commit timestamps and disposal");
const cluster = new SimulatedCluster("conveniences", 1);
const text = (bytes: Uint8Array | undefined): string => new TextDecoder().decode(bytes);

async function keysOf(client: TxnClient, prefix: string): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of client.scan({ prefix })) keys.push(text(key));
  return keys;
}

test("deleteRange deletes a prefix in bounded transactions that a watch sees", async () => {
  await cluster.split("d/300");
  await cluster.run(async (client, ports) => {
    await client.transaction(async (t) => {
      for (const key of ["d", "d0"]) await t.put(key, "stays");
      for (let i = 100; i < 700; i++) await t.put(`d/${i}`, "x");
    });
    // The locks of the secondary keys would refuse the first chunk.
    await ports.clock.sleep(500, undefined);
    const from = await client.timestamp();
    assert.is(await client.deleteRange({ prefix: "d/" }), 600);
    assert.equal(await keysOf(client, "d"), ["d", "d0"]);
    assert.is(text(await (await client.snapshot(from)).get("d/100")), "x");
    const sizes: number[] = [];
    for await (const { changes } of client.watch({ prefix: "d/", from }))
      if (sizes.push(changes.filter(({ value }) => value === undefined).length) === 2) break;
    assert.equal(sizes, [200, 400]);
    assert.is(await client.deleteRange({ prefix: "d/" }), 0);
  });
});

test("large values make the transactions of deleteRange smaller", () =>
  cluster.run(async (_, ports) => {
    const sizes: number[] = [];
    const client = cluster.clientOf({
      ...ports,
      log: (event) => {
        ports.log?.(event);
        if (event.message === "committed") sizes.push(event.keys);
      },
    });
    for (const key of "abc") await client.put(`large/${key}`, new Uint8Array(600_000));
    assert.is(await client.deleteRange({ start: "large/a", end: "large/d" }), 3);
    assert.equal(sizes.slice(3), [2, 1]);
  }));

test("deleteRange refuses a range that a missing variable has left open", () =>
  cluster.run(async (client) => {
    await client.put("kept", "x");
    const wrong = [undefined, "k", {}, { prefix: "" }, { prefix: undefined }, { start: "a" }];
    const scans = [{ limit: 1 }, { after: "kz" }, { from: "kz" }].map((o) => ({
      prefix: "k",
      ...o,
    }));
    for (const options of [...wrong, ...scans])
      await fails(client.deleteRange(options as DeleteRangeOptions), "misuse");
    assert.equal(await keysOf(client, "k"), ["kept"]);
  }));

test("clear deletes whole parts of a subspace, also within a transaction", () =>
  cluster.run(async (client) => {
    const types = { key: ["string", "integer"], value: codecs.none } as const;
    const [link, links] = [subspace("link", types), subspace("links", types)];
    for (const name of ["a", "ab", "b"]) await link.put(client, [name, 1], undefined);
    await links.put(client, ["a", 1], undefined, { attempts: 2, pessimistic: true });
    assert.is(await link.clear(client, { prefix: ["a"] }), 1);
    const t = await client.begin();
    assert.is(await link.clear(t), 2);
    assert.ok(await link.has(client, ["b", 1]));
    await t.commit();
    assert.is(await link.clear(client), 0);
    assert.ok(await links.has(client, ["a", 1], { staleRead: true }));
  }));

test("a transaction and the value that it wrote have the same commit timestamp", () =>
  cluster.run(async (client) => {
    const notes = subspace("notes", { key: ["integer"], value: codecs.text });
    const { result, commitTs } = await client.transactionWithCommitTs(async (t) => {
      await notes.put(t, [1], "first");
      return notes.getWithCommitTs(t, [1]);
    });
    assert.equal(result, { value: "first", commitTs: 0n });
    const version = { value: "first", commitTs };
    assert.equal(await notes.getWithCommitTs(client, [1]), version);
    const read = await client.transactionWithCommitTs((t) => notes.getWithCommitTs(t, [1]));
    assert.equal(read, { result: version, commitTs: undefined });
    await notes.put(client, [1], "second");
    const then = (await client.snapshot()).at(commitTs ?? 0n);
    assert.equal(await notes.getWithCommitTs(then, [1]), version);
    assert.is(await notes.getWithCommitTs(then.at(then.timestamp - 1n), [1]), undefined);
  }));

test("await using rolls back a transaction that has not ended", () =>
  cluster.run(async (client) => {
    for (const value of ["committed", "left open"]) {
      await using t = await client.begin({ pessimistic: true });
      await t.put("using", value);
      if (value === "committed") await t.commit();
    }
    const t = await client.begin({ pessimistic: true });
    assert.is(text(await t.getForUpdate("using", { timeoutMs: 100 })), "committed");
    await t.rollback();
  }));

test.run();
