/** What the default isolation, serializable, costs and how it fails. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { Key, keyAfter } from "../../../engine/base/bytes.ts";
import { ReadSet } from "../../../client/core/commit/read-set.ts";
import type { Ports } from "../../../client/core/ports.ts";
import type { RetryOptions } from "../../../client/core/txn/retries.ts";
import type { Transaction } from "../../../client/core/txn/transaction.ts";
import { codecs, collection } from "../../../client/index.ts";
import { open } from "../../../embedded/index.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { fails } from "../../rig/client/table.ts";

const test = suite("client: default isolation");
const cluster = new SimulatedCluster("default isolation", 1);

type Body = (t: Transaction) => Promise<unknown>;

const update =
  (...keys: string[]): Body =>
  async (t) => {
    await t.batchGet(keys);
    for (const key of keys) await t.put(key, "new");
  };

const CHEAP: Readonly<Record<string, Body>> = {
  "only reads": (t) => Promise.all([t.get("a"), t.scan().next()]),
  "only writes": (t) => t.put("a", "new"),
  "updates keys": update("a", "a\0", "b"),
  "updates an absent key": update("absent"),
  "updates a value that expires": update("expiring"),
};

/** The requests to stores, until the commit has returned. */
async function requestsOf(ports: Ports, body: Body, options: RetryOptions): Promise<number> {
  let count = 0;
  const tikv: Ports["transport"]["tikv"] = (...given) => (count++, ports.transport.tikv(...given));
  const client = cluster.clientOf({ ...ports, transport: { ...ports.transport, tikv } });
  await client.transaction(async (t) => {
    for (const key of ["a", "a\0", "b"]) await t.put(key, "old");
    await t.put("expiring", "old", { expireInMs: 60_000 });
    await t.delete("absent");
  });
  count = 0;
  await client.transaction(body, options);
  return count;
}

for (const [name, body] of Object.entries(CHEAP)) {
  test(`a transaction that ${name} makes as many requests as under snapshot isolation`, () =>
    cluster.run(async (_, ports) => {
      for (const pessimistic of [false, true]) {
        const weak = await requestsOf(ports, body, { pessimistic, isolation: "snapshot" });
        assert.is(await requestsOf(ports, body, { pessimistic }), weak);
      }
    }));
}

test("an update conflicts if the value that it has read expires before the commit", () =>
  cluster.run(async (client, { clock }) => {
    await client.put("lease", "mine", { expireInMs: 500 });
    const t = await client.begin();
    assert.ok(await t.get("lease"));
    await t.put("lease", "renewed");
    await clock.sleep(1000, undefined);
    assert.match((await fails(t.commit(), "conflict")).message, "has expired since it was read");
    assert.is(await client.get("lease"), undefined);
  }));

test("a pessimistic write of an absent key conflicts with a put and a delete in between", () =>
  cluster.run(async (client) => {
    const t = await client.begin({ pessimistic: true });
    assert.is(await t.get("flag"), undefined);
    await client.put("flag", "up").then(() => client.delete("flag"));
    await fails(t.put("flag", "mine"), "conflict");
    await t.rollback();
  }));

test("beside a busy writer, a hot key's reader commits, and a wide one's error names the choice", () =>
  cluster.run(async (client, ports) => {
    const [other, state] = [cluster.clientOf(ports), { isBusy: true }];
    const writing = (async () => {
      for (let i = 0; state.isBusy; i++) await other.put(i % 2 ? "w/hot" : `w/${i}`, "x");
    })();
    const readThenWrite = (read: Body, options?: RetryOptions): Promise<void> =>
      client.transaction(async (t) => {
        await read(t);
        await ports.clock.sleep(50, undefined);
        await t.put("total", "1");
      }, options);
    const wide: Body = async (t) => {
      for await (const _ of t.scan({ prefix: "w/", keysOnly: true }));
    };
    await readThenWrite((t) => t.get("w/hot"), { attempts: 2 });
    const { message } = await fails(readThenWrite(wide), "conflict");
    assert.match(message, 'pass isolation: "snapshot"');
    await readThenWrite(wide, { isolation: "snapshot", attempts: 1 });
    state.isBusy = false;
    await writing;
  }));

test("a full record of reads joins neighbours, and leaves the keys between two prefixes out", () => {
  const read = new ReadSet(10_000);
  const keys = Array.from({ length: 1000 }, (_, i) => Key(`${i % 2 ? "a" : "c"}/${i}`));
  for (const [i, key] of keys.entries()) {
    if (i % 3 === 0) read.add({ start: key, end: keyAfter(key) });
    else read.addKey(key);
  }
  assert.ok(read.bytes <= 10_000 && keys.every((key) => read.has(key)));
  assert.not(read.has(Key("b/1")));
});

test("a record of reads keeps many keys apart until it is asked, and then forgets the written ones", () => {
  const keys = Array.from({ length: 5000 }, (_, i) => Key(`a long prefix/${i}`));
  const read = new ReadSet(100_000, (key) => key !== keys[2047]);
  for (const key of keys) read.addKey(key);
  const listed: Key[] = [];
  assert.ok(read.hasOnlyKeys((key) => listed.push(key) > 0));
  assert.equal(listed, keys);
  assert.equal([read.has(keys[2047]!), read.has(keys[2048]!)], [true, false]);
});

test("a record of reads that is asked between its additions loses no key", async () => {
  const step = fc.record({ at: fc.nat(199), width: fc.nat(3), asks: fc.nat(3) });
  const keyAt = (i: number): Key => Key(String(1000 + i));
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 80, size: "max" }), (steps) => {
      const [exact, small, read] = [new ReadSet(), new ReadSet(1500), new Set<number>()];
      for (const { at, width, asks } of steps) {
        for (let i = 0; i < Math.max(1, width); i++) read.add(at + i);
        for (const set of [exact, small]) {
          if (width === 0) set.addKey(keyAt(at));
          else set.add({ start: keyAt(at), end: keyAt(at + width) });
          if (asks > 0) assert.ok(set.has(keyAt(at)));
        }
      }
      assert.ok(small.bytes <= 1500);
      for (let i = 0; i < 203; i++) assert.is(exact.has(keyAt(i)), read.has(i));
      for (const i of read) assert.ok(small.has(keyAt(i)));
    }),
  );
});

test("an update of more keys than the record holds conflicts only on the keys that it has read", async () => {
  const { client, close } = await open(":memory:");
  // The record counts each key twice, so these exceed its 4 MiB.
  const keys = Array.from({ length: 320 }, (_, i) => `${1000 + i}`.padEnd(7000, "x"));
  const updateBeside = async (changed: string): Promise<unknown> => {
    const t = await client.begin();
    await t.get("guard");
    for (const key of keys) await t.get(key).then(() => t.put(key, "new"));
    await client.put(changed, "other");
    return t.commit();
  };
  await updateBeside("1101")
    .then(() => fails(updateBeside("guard"), "conflict"))
    .finally(close);
});

test("a scan of an index depends only on the rows that its loop has received", async () => {
  const { client, close } = await open(":memory:");
  type Job = { readonly rank: number; readonly note?: string };
  const jobs = collection("jobs", {
    key: ["integer"],
    value: codecs.json<Job>(),
    indexes: { byRank: { key: ["integer"], of: (job) => [job.rank] } },
  });
  /** Takes `count` of the jobs 10, 20 and 30, while another transaction writes the job `id`. */
  async function outcome(count: number, reverse: boolean, id: number): Promise<unknown> {
    await jobs.clear(client);
    for (const rank of [10, 20, 30]) await jobs.put(client, [rank], { rank });
    const t = await client.begin();
    let taken = 0;
    for await (const _ of jobs.indexes.byRank.scan(t, { reverse, pageSize: 2 }))
      if (++taken === count) break;
    await jobs.put(client, [id], { rank: id, note: "new" });
    await t.put("result", "");
    return t.commit().then(
      () => "committed",
      (error: { readonly reason: string }) => error.reason,
    );
  }
  try {
    for (const reverse of [false, true])
      for (const count of [1, 3, Infinity])
        for (const distance of [5, 10, 15, 20, 30, 35]) {
          const id = reverse ? 40 - distance : distance;
          const expected = distance <= 10 * count ? "conflict" : "committed";
          assert.is(await outcome(count, reverse, id), expected, `${count} rows, job ${id}`);
        }
  } finally {
    await close();
  }
});

test.run();
