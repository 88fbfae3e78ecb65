/** A guest's lone calls, which the owner answers between its steps. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { LAST_RELEASE, moduleOf, releasedCli } from "../../../bench/released.ts";
import { type Database, open } from "../../../embedded/index.ts";
import { GuestTransport } from "../../../embedded/shared/guest-transport.ts";
import { skip, suite } from "../../harness.ts";
import { needsUnix } from "../../rig/systems/needs.ts";
import { failureOf, put, scratch, text } from "../../rig/embedded/databases.ts";

const test = suite("embedded: lone calls");

type Open = typeof open;

async function withPair(
  body: (owner: Database, guest: Database) => Promise<void>,
  openOwner: Open = open,
  openGuest: Open = open,
): Promise<void> {
  needsUnix("Unix sockets");
  const directory = scratch();
  const owner = await openOwner(directory, { shared: true });
  const guest = await openGuest(directory, { shared: true });
  await body(owner, guest).finally(() => guest.close().finally(owner.close));
}

/** The methods of the calls that guests send during `work`. */
async function callsOf(work: () => Promise<unknown>): Promise<string[]> {
  const { prototype } = GuestTransport;
  const methods: string[] = [];
  const originals = ["tikv", "pd"].map((name) => [name, Reflect.get(prototype, name)] as const);
  for (const [name, original] of originals)
    Reflect.set(prototype, name, function (this: unknown, ...given: [string, { method: string }]) {
      methods.push(given[1].method);
      return Reflect.apply(original, this, given);
    });
  await work().finally(() => originals.forEach((one) => Reflect.set(prototype, ...one)));
  return methods;
}

test("a lone get takes one message, and concurrent ones take timestamps", () =>
  withPair(async (owner, { client }) => {
    await put(owner, "key", "value");
    await client.timestamp();
    await client.batchGet(["key"]);
    // The oracle may have to store a window first, which takes the usual calls.
    const sent: string[] = [];
    for (let i = 0; i < 20; i++) sent.push((await callsOf(() => client.get("key"))).join());
    assert.ok(sent.filter((one) => one === "KvGet").length >= 10, sent.join(" "));
    const many = await callsOf(() => Promise.all([1, 2, 3].map(() => client.get("key"))));
    assert.ok(many.filter((method) => method === "Tso").length >= 2, many.join());
  }));

test("a guest reads what a model has, alone and beside other calls", () =>
  withPair(async (owner, guest) => {
    const model = new Map<string, { value: string | undefined; commitTs: bigint }>();
    const key = fc.constantFrom("a", "b", "c");
    const step = fc.record({
      key,
      value: fc.option(fc.string({ minLength: 1 }), { nil: undefined }),
      writer: fc.constantFrom(owner, guest),
      isQuick: fc.boolean(),
      reads: fc.array(key, { minLength: 1, maxLength: 3 }),
    });
    const property = fc.property(step, async ({ key: written, value, ...rest }) => {
      const before = await guest.client.snapshot();
      const old = model.get(written)?.value;
      const { commitTs } = await rest.writer.client.transactionWithCommitTs(
        (t) => (value === undefined ? t.delete(written) : t.put(written, value)),
        { asyncCommit: rest.isQuick, onePC: rest.isQuick },
      );
      model.set(written, { value, commitTs: commitTs! });
      const found = await Promise.all(rest.reads.map((one) => guest.client.getWithCommitTs(one)));
      for (const [i, one] of rest.reads.entries()) {
        const expected = model.get(one);
        assert.is(text(found[i]?.value), expected?.value);
        if (found[i] !== undefined) assert.is(found[i].commitTs, expected?.commitTs);
      }
      assert.is(text(await before.get(written)), old);
      assert.ok((await guest.client.timestamp()) >= commitTs!);
    });
    await fc.assert(property, { numRuns: 60 });
  }));

test("a lone get never goes back, or misses a commit, beside a busy writer", () =>
  withPair(async (owner, { client }) => {
    let acknowledged = 0;
    const writing = (async () => {
      for (let i = 1; i <= 60; i++) {
        const options = { asyncCommit: i % 3 === 0, onePC: i % 2 === 0 };
        await owner.client.transaction(async (t) => {
          for (const key of ["a", "b"]) await t.put(key, `${i}`);
        }, options);
        acknowledged = i;
      }
    })();
    for (let seen = 0, i = 0; seen < 60; i++) {
      const least = Math.max(seen, acknowledged);
      seen = Number(text(await client.get(i % 2 === 0 ? "a" : "b")) ?? 0);
      assert.ok(seen >= least, `${seen} after ${least}`);
    }
    await writing;
  }));

test("a lone get ends with its signal, and goes on after a takeover", () =>
  withPair(async (owner, { client }) => {
    await put(owner, "key", "value");
    const aborting = new AbortController();
    const cancelled = failureOf(client.get("key", { signal: aborting.signal }));
    aborting.abort();
    assert.match(await cancelled, /^cancelled/);
    const [found] = await Promise.all([client.get("key"), owner.close()]);
    assert.is(text(found), "value");
    assert.is(text(await client.get("key")), "value");
  }));

test("a lone get that shares its message with a cancelled one finds its value", () =>
  withPair(async (owner, { client }) => {
    await put(owner, "key", "value");
    for (let i = 0; i < 3; i++) {
      await Promise.all([client.get("key"), client.get("key")]);
      const aborting = new AbortController();
      const cancelled = failureOf(client.get("other", { signal: aborting.signal }));
      aborting.abort();
      await cancelled;
      assert.is(text(await client.get("key")), "value");
    }
  }));

async function releasedOpen(): Promise<Open> {
  const cli = releasedCli(LAST_RELEASE) ?? skip("the history lacks the last release");
  return ((await import(moduleOf(cli, "embedded").href)) as { open: Open }).open;
}

async function writeInTurns(owner: Database, guest: Database): Promise<void> {
  for (let i = 0; i < 20; i++) {
    await put(i % 2 === 0 ? owner : guest, "key", `${i}`);
    assert.is(text(await guest.client.get("key")), `${i}`);
  }
}

test("this build is the guest of the last release, and takes its database over", async () => {
  const body = async (owner: Database, guest: Database): Promise<void> => {
    await writeInTurns(owner, guest);
    await owner.close();
    assert.is(text(await guest.client.get("key")), "19");
  };
  await withPair(body, await releasedOpen());
});

test("this build serves a guest of the last release", async () =>
  withPair(writeInTurns, open, await releasedOpen()));

test.run();
