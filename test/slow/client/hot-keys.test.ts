/** Many transactions on the same keys, from one client and from several. */
import * as assert from "uvu/assert";
import { ClientError } from "../../../client/core/errors.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import type { Transaction } from "../../../client/core/txn/transaction.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: hot keys");
const cluster = new SimulatedCluster("hot keys", 1);

const numberOf = (bytes: Uint8Array | undefined): number => Number(new TextDecoder().decode(bytes));
const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i);
const sorted = (numbers: number[]): number[] => numbers.toSorted((a, b) => a - b);

async function increment(t: Transaction, key: string): Promise<number> {
  const old = numberOf(await t.get(key));
  await t.put(key, String(old + 1));
  return old;
}

for (const [isolation, processes] of [
  ["snapshot", 1],
  ["serializable", 4],
] as const) {
  test(`200 increments by ${processes} clients succeed in their second run: ${isolation}`, () =>
    cluster.run(async (_, ports) => {
      const clients = upTo(processes).map(() => cluster.clientOf(ports));
      const calls = upTo(200).map((i) =>
        (clients[i % processes] as TxnClient).transaction((t) => increment(t, isolation), {
          isolation,
          attempts: 2,
        }),
      );
      assert.equal(sorted(await Promise.all(calls)), upTo(200));
    }));
}

test("25 serializable counts and inserts by three clients succeed", () =>
  cluster.run(async (_, ports) => {
    const clients = upTo(3).map(() => cluster.clientOf(ports));
    let runs = 0;
    const calls = upTo(25).map((i) =>
      (clients[i % 3] as TxnClient).transaction(
        async (t) => {
          runs += 1;
          let count = 0;
          for await (const __ of t.scan({ prefix: "row/" })) count += 1;
          await t.insert(`row/${i}`, "");
          return count;
        },
        { isolation: "serializable" },
      ),
    );
    assert.equal(sorted(await Promise.all(calls)), upTo(25));
    assert.ok(runs <= 55, `${runs} runs`);
    assert.is(await clients[0]?.get("row/"), undefined, "the locked key has no value");
  }));

test("a slow body commits although another client writes its key without a pause", () =>
  cluster.run(async (client, ports) => {
    const other = cluster.clientOf(ports);
    const slow = { isDone: false };
    const writing = (async () => {
      let count = 0;
      for (; !slow.isDone; count++) await other.transaction((t) => increment(t, "busy"));
      return count;
    })();
    await client.transaction(async (t) => {
      await increment(t, "busy");
      await ports.clock.sleep(100, undefined);
    });
    slow.isDone = true;
    const others = await writing;
    assert.is(numberOf(await client.get("busy")), others + 1);
  }));

test("of concurrent inserts of one key, one succeeds", () =>
  cluster.run(async (client) => {
    const calls = upTo(5).map((i) => client.transaction((t) => t.insert("unique", String(i))));
    const ends = (await Promise.allSettled(calls)).map((end) =>
      end.status === "rejected" && end.reason instanceof ClientError ? end.reason.reason : "ok",
    );
    assert.equal(ends.toSorted(), ["exists", "exists", "exists", "exists", "ok"]);
  }));

test("keys that a retry has not locked still conflict, in any order and region", async () => {
  await cluster.split("pair/b");
  await cluster.run(async (_, ports) => {
    const clients = upTo(3).map(() => cluster.clientOf(ports));
    const calls = upTo(30).map((i) =>
      (clients[i % 3] as TxnClient).transaction(async (t) => {
        for (const key of ["ab", "bc", "ca", "a", "c"][i % 5] as string)
          await increment(t, `pair/${key}`);
      }),
    );
    await Promise.all(calls);
    const values = ["a", "b", "c"].map((key) => (clients[0] as TxnClient).get(`pair/${key}`));
    assert.equal((await Promise.all(values)).map(numberOf), [18, 12, 18]);
  });
});

test("a body that waits for another writer of the locked key loses its lock", () =>
  cluster.run(async (client) => {
    let runs = 0;
    await client.transaction(async (t) => {
      await increment(t, "nested");
      if (++runs <= 5) await client.transaction((inner) => increment(inner, "nested"));
    });
    assert.equal([runs, numberOf(await client.get("nested"))], [6, 6]);
  }));

test("a body that outlasts its lock commits if nobody has written the key", () =>
  cluster.run(async (client, { clock }) => {
    let runs = 0;
    await client.transaction(async (t) => {
      await increment(t, "late");
      await (++runs === 1 ? client.put("late", "7") : clock.sleep(1500, undefined));
    });
    assert.equal([runs, numberOf(await client.get("late"))], [2, 8]);
  }));

test("a signal ends a call in the queue, and a failed body frees the key for the next", () =>
  cluster.run(async (client, { clock }) => {
    const signals = [new Ending(), new Ending()];
    const holders: number[] = [];
    // Both calls conflict in their first run. Either can reach the queue first.
    const calls = signals.map((signal, i) => {
      let runs = 0;
      const body = async (t: Transaction): Promise<void> => {
        await increment(t, "queued");
        if (++runs === 1) return client.put("queued", "0");
        holders.push(i);
        await clock.sleep(800, undefined);
        throw new Error("the body fails");
      };
      return client.transaction(body, { signal }).catch((error: unknown) => error);
    });
    await clock.sleep(300, undefined);
    assert.is(holders.length, 1);
    const [holder, waiter] = [holders[0]!, 1 - holders[0]!];
    signals[waiter]!.abort();
    assert.is(((await calls[waiter]) as ClientError).reason, "cancelled");
    assert.match(String(await calls[holder]), "the body fails");
    const beforeMs = clock.nowMs();
    await client.put("queued", "1");
    assert.ok(clock.nowMs() - beforeMs < 100);
  }));

test.run();
