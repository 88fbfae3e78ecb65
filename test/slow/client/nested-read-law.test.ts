/**
 * A transaction's function runs again exactly if a read that counts has changed. Generated programs
 * wrap their reads in nested transactions, and a model says which of them count.
 */
import { equal, ok } from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import * as fc from "fast-check";
import { codecs, collection, type Transaction, type TxnClient } from "rutile/client";
import { suite } from "../../harness.ts";
import { withClient } from "../../rig/client/unknown-field-support.ts";

const test = suite("client: the law of nested reads");

const wrapper = fc.record({
  type: fc.constantFrom("transaction", "transactionWithCommitTs", "begin"),
  separate: fc.nat(4).map((n) => n === 4),
  isolation: fc.constantFrom("serializable", "snapshot", "read_committed"),
  pessimistic: fc.boolean(),
  commitsItself: fc.boolean(),
});

const read = fc.record({
  wrappers: fc.array(wrapper, { maxLength: 3 }),
  /** `innermost` is the transaction that was begun last, which may be the outer one. */
  through: fc.constantFrom("innermost", "innermost", "client", "snapshot"),
  type: fc.constantFrom("get", "batchGet", "scan", "count", "index scan", "index count", "unique"),
  id: fc.nat(2),
});
type Read = typeof read extends fc.Arbitrary<infer T> ? T : never;

/** The model. A transaction from `begin` has no function, so it encloses no other call. */
function counts({ wrappers, through }: Read): boolean {
  const last = through === "innermost" ? wrappers.at(-1) : undefined;
  const enclosing = wrappers.filter((one) => one.type !== "begin" || one === last);
  return through !== "snapshot" && enclosing.every(({ separate }) => !separate);
}

const seatsOf = (prefix: string) =>
  collection(prefix, {
    key: ["integer", "string"],
    value: codecs.json<number>(),
    indexes: {
      byRow: { key: ["integer"], of: (row) => [row] },
      single: { key: ["integer"], of: (row) => [row], unique: true },
    },
  });

/** Each type of read would find the record `[id, "seat"]`, and no other. */
function perform(
  seats: ReturnType<typeof seatsOf>,
  from: any,
  { type, id }: Read,
): Promise<unknown> {
  const [range, { byRow, single }] = [{ prefix: [id] as const }, seats.indexes];
  return {
    get: () => seats.get(from, [id, "seat"]),
    batchGet: () =>
      seats.batchGet(from, [
        [id, "seat"],
        [id, "other"],
      ]),
    scan: () => Array.fromAsync(seats.scan(from, range)),
    count: () => seats.count(from, range),
    "index scan": () => Array.fromAsync(byRow.scan(from, range)),
    "index count": () => byRow.count(from, range),
    unique: () => single.get(from, [id]),
  }[type]();
}

async function within(
  client: TxnClient,
  t: Transaction,
  [first, ...rest]: Read["wrappers"],
  work: (innermost: Transaction) => Promise<unknown>,
): Promise<unknown> {
  if (first === undefined) return await work(t);
  const { type, commitsItself, ...options } = first;
  async function body(inner: Transaction): Promise<void> {
    await within(client, inner, rest, work);
    if (commitsItself) await inner.commit();
  }
  if (type !== "begin") return await client[type](body, options);
  await using inner = await client.begin(options);
  return await body(inner);
}

test("each read that the function makes counts, unless it is separate or of a snapshot", () =>
  withClient(async (client) => {
    let [programs, repeated] = [0, 0];
    const outer = fc.record({ pessimistic: fc.boolean(), commitsItself: fc.boolean() });
    const rival = fc.record({ id: fc.nat(2), takes: fc.boolean(), writesIt: fc.boolean() });
    const reads = fc.array(read, { minLength: 1, maxLength: 3 });
    const property = fc.asyncProperty(
      outer,
      reads,
      rival,
      async (how, all, { id, takes, writesIt }) => {
        const seats = seatsOf(`seats ${++programs}`);
        await seats.put(client, [takes ? 9 : id, "seat"], takes ? 9 : id);
        const change = AsyncResource.bind(() =>
          takes ? seats.put(client, [id, "seat"], id) : seats.delete(client, [id, "seat"]),
        );
        let runs = 0;
        const body = async (t: Transaction): Promise<void> => {
          for (const one of all)
            await within(client, t, one.wrappers, async (innermost) => {
              const readers = { innermost, client, snapshot: await client.snapshot() };
              await perform(seats, readers[one.through], one);
            });
          if (runs++ === 0) await change();
          // Only a pessimistic write of the changed key is no conflict by itself.
          if (writesIt && how.pessimistic) await seats.put(t, [id, "seat"], id);
          else await t.put("booked", "yes");
          if (how.commitsItself) await t.commit();
        };
        await client.transaction(body, { pessimistic: how.pessimistic });
        equal(runs, all.some((one) => one.id === id && counts(one)) ? 2 : 1);
        repeated += runs - 1;
      },
    );
    await fc.assert(property, { numRuns: 300 });
    ok(repeated > 30 && repeated < 270, `${repeated} functions ran again`);
  }));

test("the library's own checks inside a function do not count", () =>
  withClient(async (client) => {
    const seats = seatsOf("checked");
    await seats.put(client, [1, "seat"], 1);
    const change = AsyncResource.bind(() => seats.put(client, [1, "seat"], 2));
    let runs = 0;
    await client.transaction(async (t) => {
      await seats.indexes.byRow.check(client);
      if (runs++ === 0) await change();
      await t.put("checked", "yes");
    });
    equal(runs, 1);
  }));

test.run();
