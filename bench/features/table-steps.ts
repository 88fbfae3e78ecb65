/** The steps on a collection, or on a table of SQL. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { BATCH_ROWS } from "./csv.ts";
import { openTable } from "./open.ts";
import { amended, COLUMNS, csvLine, type Id, type IdRange, isIn } from "./orders.ts";
import type { Order, Orders } from "./orders.ts";
import { readBeside } from "./reader.ts";
import { batchesOf, CALLERS, CLUSTERS, type Context, type Mode, once, repeat } from "./step.ts";
import { type Repetition, type Step, type Steps, times } from "./step.ts";
import { PAGE_ROWS, type ScanOrder, type Table, type Target } from "./target.ts";

const MANY_KEYS = 100;
const MOST_UPDATES = 5000;
/** Linux counts an ended process's CPU time in ticks of 10 ms, so short ones must be many. */
const PROCESSES_MS = 600;
const PAGES_AFTER_DELETION = 20;
const READER_IDS = 1000;
/** A new database is not shared, so the shared mode would repeat the embedded one. */
const FILLING: readonly Mode[] = ["embedded", ...CLUSTERS];

const getStep = (title: string, callers: number): Step<Table> => ({
  title,
  run(table, context) {
    const get = async (): Promise<void> => {
      const { id, reference } = context.orders.any();
      assert.equal((await table.get(id))?.reference, reference);
    };
    return repeat(context, get, { callers });
  },
});

const countStep = (title: string, count: "count" | "countByCustomer"): Step<Table> => ({
  title,
  run(table, context) {
    const units = context.orders.stored.length;
    return repeat(context, async () => assert.equal(await table[count](), units), { units });
  },
});

const scanStep = (title: string, order: ScanOrder): Step<Table> => ({
  title,
  run(table, context) {
    const expected = context.orders.byId();
    if (order === "reverse") expected.reverse();
    if (order === "customer")
      expected.sort((a, b) => a.customer - b.customer || a.placed - b.placed);
    const scan = async (): Promise<void> => {
      let count = 0;
      await table.scan(order, ({ id }) => assert.equal(id, expected[count++]?.id));
      assert.equal(count, expected.length);
    };
    return repeat(context, scan, { units: expected.length });
  },
});

const updateStep = (title: string, isLocking: boolean, how: Repetition = {}): Step<Table> => ({
  title,
  async run(table, context) {
    const { orders } = context;
    const changed = new Set<number>();
    const update = (): unknown => {
      const index = orders.anyIndex();
      changed.add(index);
      return table.amend((orders.stored[index] = amended(orders.stored[index]!)).id, isLocking);
    };
    await repeat(context, update, { ...how, most: MOST_UPDATES });
    await expectRows(
      table,
      Array.from(changed, (index) => orders.stored[index]!),
    );
  },
});

const insertStep = (title: string, callers: number): Step<Table> => ({
  title,
  async run(table, context) {
    const { orders, rows } = context;
    const before = orders.stored.length;
    const insert = (): unknown => {
      const order = orders.make();
      orders.stored.push(order);
      return table.insert([order]);
    };
    await repeat(context, insert, { callers, most: Math.max(rows / 40, 200) });
    await expectRows(table, orders.stored.slice(before));
  },
});

const processStep = (title: string, start: "newProcess" | "commandGet"): Step<Table> => ({
  title,
  async run(table, context) {
    const order = context.orders.any();
    const get = async (): Promise<void> =>
      assert.equal(await table[start](order.id), order.reference);
    await table.publish?.(order);
    await table.unlocked(() => repeat({ ...context, ms: Math.max(context.ms, PROCESSES_MS) }, get));
  },
});

type Fill = (path: string, to: Target) => Promise<unknown>;

/** Fills an empty database from a file, and compares its content. */
async function measureFill(context: Context, name: string, fill: Fill): Promise<void> {
  const { directory, empty, orders, shape } = context;
  await once(context, orders.stored.length, () => fill(join(directory, name), empty!));
  const filled = await openTable(empty!, shape);
  await expectContent(filled, orders);
  await filled.close();
}

function measureCsv(context: Context, fill: Fill): Promise<void> {
  const lines = [COLUMNS.join(), ...context.orders.stored.map(csvLine), ""];
  writeFileSync(join(context.directory, "orders.csv"), lines.join("\n"));
  return measureFill(context, "orders.csv", fill);
}

export const TABLE_STEPS: Steps<Table> = {
  load: {
    title: "load, a row",
    async run(table, context) {
      const batches = batchesOf(context.orders.stored, BATCH_ROWS);
      await once(context, context.rows, async () => {
        for (const batch of batches) await table.insert(batch);
      });
      await table.analyze?.();
      await expectContent(table, context.orders);
    },
  },
  get: getStep("get", 1),
  "concurrent-get": getStep(`get, ${CALLERS} callers`, CALLERS),
  "unique-get": {
    title: "get by a unique index",
    run: (table, context) =>
      repeat(context, async () => {
        const { id, reference } = context.orders.any();
        assert.equal((await table.byReference(reference))?.id, id);
      }),
  },
  "batch-get": {
    title: `get of ${MANY_KEYS} keys`,
    run: (table, context) =>
      repeat(context, async () => {
        const ids = new Set(Array.from({ length: MANY_KEYS }, () => context.orders.any().id));
        const found = await table.getMany([...ids]);
        assert.equal(found.filter((order) => ids.has(order!.id)).length, ids.size);
      }),
  },
  page: {
    title: `page of ${PAGE_ROWS} by an index`,
    run(table, context) {
      const idsOf = new Map<number, Id[]>();
      for (const { customer, id } of context.orders.stored)
        (idsOf.get(customer) ?? idsOf.set(customer, []).get(customer)!).push(id);
      return repeat(context, async () => {
        const { customer } = context.orders.any();
        const [page, ids] = [await table.newestOf(customer), idsOf.get(customer)!];
        assert.equal(page.length, Math.min(PAGE_ROWS, ids.length));
        assert(page.every(({ id }, i) => id === ids.at(-1 - i)));
      });
    },
  },
  count: countStep("count, a row", "count"),
  "index-count": countStep("count of an index, a row", "countByCustomer"),
  scan: scanStep("scan, a row", "id"),
  "reverse-scan": scanStep("reverse scan, a row", "reverse"),
  "index-scan": scanStep("scan of an index, a row", "customer"),
  update: updateStep("update", false),
  "locking-update": updateStep("update under a lock", true),
  "concurrent-update": updateStep(`update, ${CALLERS} callers`, false, { callers: CALLERS }),
  insert: insertStep("insert", 1),
  "concurrent-insert": insertStep(`insert, ${CALLERS} callers`, CALLERS),
  "bulk-update": {
    title: "update of a tenth, a row",
    async run(table, context) {
      const { orders } = context;
      const range = orders.range(0.3, 0.4);
      orders.stored = orders.stored.map((one) =>
        isIn(range, one) ? { ...one, status: "closed" } : one,
      );
      const changed = orders.stored.filter((one) => isIn(range, one));
      await once(context, changed.length, () => table.closeOrders(range));
      await expectRows(table, changed);
    },
  },
  check: {
    title: "check of two indexes, a row",
    run: (table, context) =>
      once(context, context.orders.stored.length, () => table.checkIndexes()),
  },
  build: {
    title: "build of an index, a row",
    async run(table, context) {
      const { stored } = context.orders;
      await once(context, stored.length, () => table.buildIndex());
      const paid = stored.filter(({ status }) => status === "paid");
      assert.equal(await table.countByStatus("paid"), paid.length);
    },
  },
  drop: {
    title: "drop of an index, a row",
    needs: "build",
    run: (table, context) => once(context, context.orders.stored.length, () => table.dropIndex()),
  },
  "reader-build": {
    title: "a get beside the build of an index",
    needs: "drop",
    async run(table, context) {
      await readBeside(table, context, someIds(context.orders), () => table.buildIndex());
      await table.dropIndex();
    },
  },
  backup: {
    title: "backup, a row",
    run: (table, context) =>
      once(context, context.orders.stored.length, () =>
        table.backup(join(context.directory, "backup")),
      ),
  },
  restore: {
    title: "restore, a row",
    modes: FILLING,
    needs: "backup",
    fillsDatabase: true,
    run: (table, context) => measureFill(context, "backup", (...all) => table.restore(...all)),
  },
  export: {
    title: "ctl export, a row",
    run: (table, context) =>
      table.unlocked(() =>
        once(context, context.orders.stored.length, () =>
          table.exportAll(join(context.directory, "export")),
        ),
      ),
  },
  import: {
    title: "ctl import, a row",
    modes: FILLING,
    needs: "export",
    fillsDatabase: true,
    run: (table, context) => measureFill(context, "export", (...all) => table.importAll(...all)),
  },
  "csv-import": {
    title: "ctl import of a CSV file, a row",
    modes: FILLING,
    fillsDatabase: true,
    async run(table, context) {
      const command = await table.csvCommand();
      if (command !== undefined) await measureCsv(context, command);
    },
  },
  "csv-loader": {
    title: "a program's load of a CSV file, a row",
    modes: FILLING,
    fillsDatabase: true,
    run: (table, context) => measureCsv(context, (...all) => table.csvLoader(...all)),
  },
  "new-process": processStep("a new process with one get", "newProcess"),
  "ctl-get": processStep("ctl get", "commandGet"),
  "delete-half": {
    title: "deletion of half, a row",
    async run(table, context) {
      const range = context.orders.range(0, 0.5);
      await once(context, forget(context.orders, range), () => table.remove(range));
    },
  },
  "first-page": {
    title: "first page after a deletion",
    needs: "delete-half",
    async run(table, context) {
      let page: readonly Order[] = [];
      await times(context, PAGES_AFTER_DELETION, async () => (page = await table.firstPage()));
      assert.deepEqual(page, context.orders.byId().slice(0, PAGE_ROWS));
    },
  },
  "reader-delete": {
    title: "a get beside a deletion",
    async run(table, context) {
      const range = context.orders.range(0.6, 1);
      forget(context.orders, range);
      await readBeside(table, context, someIds(context.orders), () => table.remove(range));
    },
  },
  clear: {
    title: "deletion of everything, a row",
    async run(table, context) {
      await expectContent(table, context.orders);
      await once(context, context.orders.stored.splice(0).length, () => table.remove());
      await expectContent(table, context.orders);
    },
  },
};

const someIds = (orders: Orders): Id[] => Array.from({ length: READER_IDS }, () => orders.any().id);

/** Returns the number of orders in the range. */
function forget(orders: Orders, range: IdRange): number {
  const before = orders.stored.length;
  orders.stored = orders.stored.filter((order) => !isIn(range, order));
  return before - orders.stored.length;
}

function expectRow(found: Order | undefined, expected: Order | undefined): void {
  // The deep comparison is slow, so it only words the failure.
  if (COLUMNS.some((name) => found?.[name] !== expected?.[name])) assert.deepEqual(found, expected);
}

async function expectRows(table: Table, expected: readonly Order[]): Promise<void> {
  for (const batch of batchesOf(expected, MANY_KEYS)) {
    const found = await table.getMany(batch.map(({ id }) => id));
    const byId = new Map(found.map((order) => [order?.id, order]));
    for (const order of batch) expectRow(byId.get(order.id), order);
  }
}

async function expectContent(table: Table, orders: Orders): Promise<void> {
  const expected = orders.byId();
  let count = 0;
  await table.scan("id", (order) => expectRow(order, expected[count++]));
  assert.deepEqual([count, await table.countByCustomer()], [expected.length, expected.length]);
}
