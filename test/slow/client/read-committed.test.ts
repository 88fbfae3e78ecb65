/** Transactions whose reads are each of their own instant. */
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { fails, get, lock, put, select, type Table, tableOf } from "../../rig/client/table.ts";

const test = suite("client: read committed");

const cluster = new SimulatedCluster("read committed");

function tell(title: string, pessimistic: boolean, story: (table: Table) => Promise<void>): void {
  test(title, () =>
    cluster.run(async (txn, ports) => {
      const isolation = "read_committed";
      const table = tableOf("table", txn, ports, { pessimistic, isolation });
      await txn.transaction(async (t) => {
        await put(table, t, 1, 10);
        await put(table, t, 2, 20);
        await t.delete(table.key(3));
      });
      await story(table);
    }),
  );
}

tell("each read sees what has been committed until then, and no more", true, async (table) => {
  const [t1, t2] = [await table.begin(), await table.begin()];
  assert.is(await get(table, t1, 1), "10");
  await put(table, t2, 1, 11);
  await put(table, t2, 3, 30);
  assert.is(await get(table, t1, 1), "10");
  await t2.commit();
  // Committed means committed, also where locks are still to be cleared away.
  assert.is(await get(table, t1, 1), "11");
  assert.equal(await select(t1, table.prefix, () => true), ["1=11", "2=20", "3=30"]);
  const pairs = await t1.batchGet([table.key(1), table.key(3)]);
  assert.is(pairs.length, 2);
  await t1.rollback();
});

tell("a scan is of one instant from its first page to its last", true, async (table) => {
  const t1 = await table.begin();
  const seen: string[] = [];
  const range = { start: `${table.prefix}/`, end: `${table.prefix}0`, pageSize: 1 };
  for await (const { value } of t1.scan(range)) {
    seen.push(new TextDecoder().decode(value));
    if (seen.length > 1) continue;
    const t2 = await table.begin();
    await put(table, t2, 2, 21);
    await t2.commit();
  }
  assert.equal(seen, ["10", "20"]);
  assert.is(await get(table, t1, 2), "21");
  await t1.rollback();
});

tell("it reads through its own writes", true, async (table) => {
  const t1 = await table.begin();
  await put(table, t1, 1, 12);
  await t1.delete(table.key(2));
  assert.is(await get(table, t1, 1), "12");
  assert.equal(await select(t1, table.prefix, () => true), ["1=12"]);
  await t1.commit();
  assert.equal(await table.rows(), ["1=12"]);
});

tell("a pessimistic one writes over what was committed since it began", true, async (table) => {
  const [t1, t2] = [await table.begin(), await table.begin()];
  await put(table, t2, 1, 11);
  await t2.commit();
  assert.is(await get(table, t1, 1), "11");
  assert.is(await lock(table, t1, 1), "11");
  await put(table, t1, 1, 12);
  await t1.commit();
  assert.equal(await table.rows(), ["1=12", "2=20"]);
});

tell("an optimistic one does not", false, async (table) => {
  const [t1, t2] = [await table.begin(), await table.begin()];
  await put(table, t2, 1, 11);
  await t2.commit();
  assert.is(await get(table, t1, 1), "11");
  await put(table, t1, 1, 12);
  await fails(t1.commit(), "conflict");
  assert.equal(await table.rows(), ["1=11", "2=20"]);
});

test.run();
