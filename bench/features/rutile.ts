/** The orders as a collection, and plain keys, through the code that a checkout ships. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import type * as Client from "../../client/index.ts";
import type * as Embedded from "../../embedded/index.ts";
import { batchesOfCsv } from "./csv.ts";
import { amended, type Id, type IdRange, type Order, schemaOf, type Shape } from "./orders.ts";
import { entryOf, type Keys, literal, PAGE_ROWS, runCommand, runScript } from "./target.ts";
import { type RutileTarget, type Table, type Target, type Tools, WATCHED } from "./target.ts";

type Connection = Pick<Embedded.Database, "client"> & {
  readonly close: () => unknown;
  readonly backup?: Embedded.Database["backup"];
};

const PUBLISHED = "published/";

const clientOf = (checkout: string): Promise<typeof Client> =>
  import(entryOf(checkout, "./client"));
const embeddedOf = (checkout: string): Promise<typeof Embedded> =>
  import(entryOf(checkout, "./embedded"));

const connect = async (target: RutileTarget): Promise<Connection> =>
  target.type === "cluster"
    ? (await clientOf(target.checkout)).connectTxn(target.endpoints)
    : (await embeddedOf(target.checkout)).open(target.directory, { shared: target.shared });

/** The types take every id for a string, because the shape is known only when it runs. */
const keyOf = (id: Id): [string] => [id as string];
const boundsOf = ({ start, end }: IdRange) => ({ start: keyOf(start), end: keyOf(end) });

function declarations({ collection }: typeof Client, shape: Shape) {
  const records = { key: [shape.key as "string"], value: schemaOf(shape) } as const;
  const indexes = {
    byReference: { key: ["string"], of: (one: Order) => [one.reference] as const, unique: true },
    byCustomer: {
      key: ["integer", "integer"],
      of: (one: Order) => [one.customer, one.placed] as const,
    },
  } as const;
  const byStatus = {
    key: ["string", "integer"],
    of: (one: Order) => [one.status, one.cents] as const,
  } as const;
  return {
    orders: collection("orders", { ...records, indexes }),
    extended: collection("orders", { ...records, indexes: { ...indexes, byStatus } }),
  };
}

/** For the file that `ctl --collection` reads. */
export const declareOrders = async (checkout: string, shape: Shape): Promise<unknown> =>
  declarations(await clientOf(checkout), shape).orders;

export async function rutileTable(target: RutileTarget, shape: Shape): Promise<Table> {
  const { orders, extended } = declarations(await clientOf(target.checkout), shape);
  const { byReference, byCustomer } = orders.indexes;
  const { byStatus } = extended.indexes;
  let db = await connect(target);
  const valuesOf = (page: { entries: readonly { value: Order }[] }): Order[] =>
    page.entries.map(({ value }) => value);
  return {
    ...toolsOf(target, shape),
    insert: (all) =>
      db.client.transaction((t) =>
        Promise.all(all.map((order) => orders.insert(t, keyOf(order.id), order))),
      ),
    get: (id) => orders.get(db.client, keyOf(id)),
    getMany: (ids) => orders.batchGet(db.client, ids.map(keyOf)),
    byReference: async (reference) => (await byReference.get(db.client, [reference]))?.value,
    newestOf: (customer) =>
      byCustomer
        .page(db.client, { prefix: [customer], reverse: true, limit: PAGE_ROWS })
        .then(valuesOf),
    firstPage: () => orders.page(db.client, { limit: PAGE_ROWS }).then(valuesOf),
    count: () => orders.count(db.client),
    countByCustomer: () => byCustomer.count(db.client),
    async scan(order, visit) {
      const entries =
        order === "customer"
          ? byCustomer.scan(db.client)
          : orders.scan(db.client, { reverse: order === "reverse" });
      for await (const { value } of entries) visit(value);
    },
    amend: (id, isLocking) =>
      db.client.transaction(
        async (t) => {
          const order = await (isLocking
            ? orders.getForUpdate(t, keyOf(id))
            : orders.get(t, keyOf(id)));
          await orders.put(t, keyOf(id), amended(order!));
        },
        isLocking ? { pessimistic: true } : {},
      ),
    closeOrders: (range) =>
      db.client.transaction(async (t) => {
        const writes: Promise<unknown>[] = [];
        for await (const { key, value } of orders.scan(t, boundsOf(range)))
          writes.push(orders.put(t, key, { ...value, status: "closed" }));
        await Promise.all(writes);
      }),
    buildIndex: () => byStatus.build(db.client),
    countByStatus: (status) => byStatus.count(db.client, { prefix: [status] }),
    dropIndex: () => byStatus.drop(db.client),
    async checkIndexes() {
      for (const index of [byReference, byCustomer])
        assert.deepEqual(await index.check(db.client), { missing: 0, stale: 0, duplicates: 0 });
    },
    remove: (range) => orders.clear(db.client, range && boundsOf(range)),
    close: () => db.close(),
    backup: (path) =>
      db.backup?.(path) ?? runCommand(target.checkout, "backup", path, ...placeOf(target)),
    async unlocked(work) {
      if (target.type === "cluster" || target.shared) return work();
      await db.close();
      const result = await work();
      db = await connect(target);
      return result;
    },
    publish: ({ id, reference }) => db.client.put(`${PUBLISHED}${id}`, reference),
  };
}

function placeOf(target: Target): string[] {
  assert(target.type === "cluster" || target.type === "embedded");
  return target.type === "cluster" ? ["--pd", target.endpoints] : ["--data-dir", target.directory];
}

function toolsOf(target: RutileTarget, shape: Shape): Omit<Tools, "backup" | "unlocked"> {
  const { checkout } = target;
  const ctl = (on: Target, ...args: string[]): Promise<string> =>
    runCommand(checkout, "ctl", ...args, ...placeOf(on));
  const opening =
    target.type === "cluster"
      ? `(await import(${literal(entryOf(checkout, "./client"))}))
          .connectTxn(${literal(target.endpoints)})`
      : `await (await import(${literal(entryOf(checkout, "./embedded"))}))
          .open(${literal(target.directory)}, { shared: ${target.shared} })`;
  const importCsv = (path: string, to: Target): Promise<string> => {
    writeFileSync(
      `${path}.mjs`,
      `import { declareOrders } from ${literal(import.meta.url)};
      export const orders = await declareOrders(${literal(checkout)}, ${literal(shape)});`,
    );
    return ctl(to, "import", path, "--collection", `${path}.mjs#orders`, "--key-fields", "id");
  };
  return {
    restore: async (path, to) =>
      to.type === "embedded"
        ? (await embeddedOf(checkout)).restore(path, to.directory)
        : runCommand(checkout, "restore", path, ...placeOf(to)),
    newProcess: (id) =>
      runScript(`const { client, close } = ${opening};
        console.log(Buffer.from(await client.get(${literal(`${PUBLISHED}${id}`)})).toString());
        await close();`),
    commandGet: (id) => ctl(target, "get", `${PUBLISHED}${id}`),
    exportAll: (path) => ctl(target, "export", path),
    importAll: (path, to) => ctl(to, "import", path),
    async csvLoader(path, to) {
      const table = await rutileTable(to as RutileTarget, shape);
      for await (const batch of batchesOfCsv(path, shape)) await table.insert(batch);
      await table.close();
    },
    async csvCommand() {
      const help = await runCommand(checkout, "ctl", "import", "--help");
      return help.includes("--collection") ? importCsv : undefined;
    },
  };
}

/** An embedded database has no raw keys, and no step asks it for them. */
export async function rutileKeys(target: RutileTarget): Promise<Keys> {
  const { client } = await connect(target);
  const { connectRaw } = await clientOf(target.checkout);
  const raw = (target.type === "cluster" ? connectRaw(target.endpoints).client : undefined)!;
  return {
    get: (key) => raw.get(key),
    getMany: async (keys) => (await raw.batchGet(keys)).length,
    put: (key, value) => raw.put(key, value),
    putMany: (keys, value) => raw.batchPut(keys.map((key) => [key, value])),
    swap: async (key, expected, value) => (await raw.compareAndSwap(key, expected, value)).swapped,
    async scan(start, end) {
      let count = 0;
      for await (const _ of raw.scan({ start, end })) count++;
      return count;
    },
    deleteRange: (start, end) => raw.deleteRange(start, end),
    commit: (keys, value) =>
      client.transaction((t) => Promise.all(keys.map((key) => t.put(key, value)))),
    position: () => client.timestamp(),
    async *watch(from) {
      for await (const { changes } of client.watch({ prefix: WATCHED, from })) yield changes.length;
    },
  };
}
