/** `expireInMs` as users meet it, on a simulated cluster. */
import * as assert from "uvu/assert";
import { physicalOf, Timestamp } from "../../../engine/base/timestamp.ts";
import type { Ports } from "../../../client/core/ports.ts";
import type { Transaction } from "../../../client/core/txn/transaction.ts";
import type { PutOptions } from "../../../client/core/writes/transaction-options.ts";
import { NEEDS_LEVEL } from "../../../engine/mvcc/expiry.ts";
import { KeyError, PrewriteResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { codecs, subspace } from "../../../client/typed/index.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { fails } from "../../rig/client/table.ts";

const test = suite("client: expiry");

const cluster = new SimulatedCluster("expiry", 1);
const SOON = { expireInMs: 500 } as const;
const text = (bytes: Uint8Array | undefined): string | undefined =>
  bytes && new TextDecoder().decode(bytes);
const outlive = ({ clock }: Ports): Promise<void> => clock.sleep(700, undefined);

test("a value expires for new reads, stays in an older snapshot, and frees its key", () =>
  cluster.run(async (client, ports) => {
    await client.put("a", "old");
    await client.put("a", "new", SOON);
    await client.put("b", "first", SOON);
    await client.put("b", "lasting");
    const before = await client.snapshot();
    await fails(
      client.transaction((t) => t.insert("a", "early")),
      "exists",
    );
    await outlive(ports);
    assert.is(await client.get("a"), undefined);
    assert.is(text(await before.get("a")), "new");
    assert.is(text(await client.get("b")), "lasting");
    for (const pessimistic of [false, true]) {
      await client.transaction((t) => t.insert("a", "again", SOON), { pessimistic });
      assert.is(text(await client.get("a")), "again");
      await outlive(ports);
      assert.is(await client.get("a"), undefined);
    }
  }));

test("the time counts from the call, and reads tell it, also typed and before the commit", () =>
  cluster.run(async (client, ports) => {
    const notes = subspace("expiring notes", { key: ["integer"], value: codecs.text });
    const t = await client.begin();
    await outlive(ports);
    await Promise.all([
      notes.insert(t, [1], "first"),
      notes.put(t, [1], "x", { expireInMs: 999.5 }),
    ]);
    await notes.put(t, [2], "y", { expireInMs: undefined });
    const expiresAtMs = physicalOf(t.startTs) + 1700;
    for (const reader of [t, client]) {
      const entries: unknown[] = [];
      for await (const entry of notes.scan(reader)) entries.push(entry);
      assert.equal(entries, [
        { key: [1], value: "x", expiresAtMs },
        { key: [2], value: "y" },
      ]);
      assert.is((await notes.getWithCommitTs(reader, [1]))?.expiresAtMs, expiresAtMs);
      assert.is((await reader.batchGet([notes.pack([1])]))[0]?.expiresAtMs, expiresAtMs);
      if (reader === t) await t.commit();
    }
    const last = await client.snapshot((BigInt(expiresAtMs) << 18n) - 1n);
    await ports.clock.sleep(1200, undefined);
    assert.is(await notes.get(last, [1]), "x");
    assert.is(await notes.get(last.at(last.timestamp + 1n), [1]), undefined);
  }));

test("a serializable transaction conflicts if what it read expires before its commit", () =>
  cluster.run(async (client, ports) => {
    const cases: [pessimistic: boolean, written: string, (t: Transaction) => Promise<unknown>][] = [
      [false, "other", (t) => t.get("s")],
      [false, "s", (t) => t.get("s")],
      [false, "s", (t) => t.batchGet(["s"])],
      [false, "other", (t) => t.scan({ prefix: "s" }).next()],
      [false, "s", (t) => t.scan({ start: "s", limit: 1 }).next()],
      [false, "s", (t) => t.scan({ end: "s\0", reverse: true }).next()],
      [true, "s", (t) => t.scan({ start: "s", keysOnly: true }).next()],
      [true, "s", (t) => t.getForUpdate("s")],
    ];
    for (const [pessimistic, written, read] of cases) {
      const commit = async (isolation: "snapshot" | "serializable", waits: boolean) => {
        await client.put("s", "lease", SOON);
        const t = await client.begin({ isolation, pessimistic });
        await read(t);
        await t.put(written, "work");
        if (waits) await outlive(ports);
        await t.commit().finally(() => t.settled());
      };
      await commit("serializable", false);
      await commit("snapshot", true);
      await fails(commit("serializable", true), "conflict");
    }
  }));

test("a watch tells the expiry, has no event for it, and no expired previous value", () =>
  cluster.run(async (client, ports) => {
    const from = await client.timestamp();
    const live = client.watch({ prefix: "w", from });
    await client.put("w", "1", SOON);
    const first = await live.next();
    await client.put("w", "2", SOON);
    const t = await client.begin({ asyncCommit: false, onePC: false });
    await t.put("w", "3");
    await outlive(ports);
    await t.commit();
    const events = [first.value!, (await live.next()).value!, (await live.next()).value!];
    await live.return();
    const [put] = events[0]!.changes;
    assert.ok(put!.expiresAtMs! >= physicalOf(Timestamp(from)) + SOON.expireInMs);
    const last = events[2]!.changes[0]!;
    assert.equal([text(last.value), last.previous, "expiresAtMs" in last], ["3", undefined, false]);
    const later = client.watch({ prefix: "w", from });
    for (const event of events) assert.equal((await later.next()).value, event);
    await later.return();
  }));

test("a bad duration is refused, and so are other names for it", () =>
  cluster.run(async (client) => {
    for (const expireInMs of [0, -1, NaN, Infinity, 1.8e12, "5", 5n]) {
      const put = client.put("bad", "v", { expireInMs } as PutOptions);
      await fails(put, "misuse");
      await put.catch((error: Error) => assert.match(error.message, /^expireInMs must be a dura/));
    }
    assert.is(await client.get("bad"), undefined);
    const calls = [
      ...["ttlSeconds", "expireIn", "expiresInMs"].map(
        (name) => () => client.put("bad", "v", { [name]: 1 }),
      ),
      () => client.transaction((t) => t.put("bad", "v"), { ...SOON, attempts: 1 }),
    ];
    for (const call of calls)
      assert.match((await fails(call(), "misuse")).message, "pass expireInMs to put or insert");
    assert.is(await client.get("bad"), undefined);
  }));

test("no prewrite with an expiry is sent to TiKV or to an older store", () =>
  cluster.run(async (_, ports) => {
    const { transport } = ports;
    let prewrites = 0;
    let tag: string | undefined = "rutile-level-3";
    const pd: typeof transport.pd = async (...call) => {
      const answer = await transport.pd(...call);
      if (!answer.ok || answer.reply.method !== "GetStore" || tag === undefined) return answer;
      const { response } = answer.reply;
      const store = { ...response.store!, gitHash: tag };
      return { ok: true, reply: { method: "GetStore", response: { ...response, store } } };
    };
    const tikv: typeof transport.tikv = (address, call, options) => {
      if (call.method === "KvPrewrite") prewrites += 1;
      return transport.tikv(address, call, options);
    };
    const client = cluster.clientOf({ ...ports, transport: { ...transport, pd, tikv } });
    await fails(client.put("old", "v", SOON), "refused");
    tag = "a2c58c94";
    await fails(client.put("old", "v", SOON), "refused");
    assert.is(prewrites, 0);
    tag = undefined;
    await client.put("old", "v", SOON);
  }));

test("a put waits for a store that has not yet learned the level, unless PD is below it too", () =>
  cluster.run(async (_, ports) => {
    const { transport, clock } = ports;
    const learnsAtMs = clock.nowMs() + 3000;
    let featureLevel = 3;
    const pd: typeof transport.pd = async (...call) => {
      const answer = await transport.pd(...call);
      if (!answer.ok || answer.reply.method !== "IsBootstrapped") return answer;
      const response = { ...answer.reply.response, featureLevel };
      return { ok: true, reply: { method: "IsBootstrapped", response } };
    };
    const tikv: typeof transport.tikv = (address, call, options) => {
      if (call.method !== "KvPrewrite" || clock.nowMs() >= learnsAtMs)
        return transport.tikv(address, call, options);
      const errors = [KeyError.make({ abort: `invalid request: ${NEEDS_LEVEL}` })];
      const response = PrewriteResponse.make({ errors });
      return Promise.resolve({ ok: true, reply: { method: call.method, response } });
    };
    const client = cluster.clientOf({ ...ports, transport: { ...transport, pd, tikv } });
    const options = { expireInMs: 60_000 };
    assert.match(await client.put("early", "v", options).then(String, String), NEEDS_LEVEL);
    assert.ok(clock.nowMs() < learnsAtMs - 2000);
    featureLevel = 4;
    await client.put("early", "v", options);
    assert.ok(clock.nowMs() >= learnsAtMs);
    assert.is(text(await client.get("early")), "v");
  }));

test.run();
