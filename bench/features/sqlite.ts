/** The orders in SQLite, in WAL mode. It syncs each commit. */
import assert from "node:assert/strict";
import { appendFileSync, closeSync, copyFileSync, createReadStream } from "node:fs";
import { fsyncSync, mkdirSync, openSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { backup, DatabaseSync, type StatementSync } from "node:sqlite";
import { batchesOfCsv } from "./csv.ts";
import { amended, type Id, type Order, schemaOf, type Shape } from "./orders.ts";
import { AMEND, type Cell, cellsOf, GET, INCREMENT, INSERT, SCANS } from "./sql.ts";
import { statementsOf, tableOf } from "./sql.ts";
import { literal, runScript, type Table, type Target } from "./target.ts";

const WRITE_CHARACTERS = 1 << 20;

/** Runs a query with one parameter in a new process, and returns the first cell. */
export const sqliteProcess = (file: string, text: string, value: Id): Promise<string> =>
  runScript(`const db = new (process.getBuiltinModule("node:sqlite").DatabaseSync)(${literal(file)});
    console.log(Object.values(db.prepare(${literal(text)}).get(${literal(value)}))[0]);`);

const positional = (text: string): string => text.replaceAll(/\$\d+/g, "?");

function fileOf(target: Target): string {
  assert(target.type === "sqlite");
  mkdirSync(target.directory, { recursive: true });
  return join(target.directory, "orders.sqlite");
}

function open(target: Target, shape: Shape): DatabaseSync {
  const db = new DatabaseSync(fileOf(target));
  // The cache is as large as all of Rutile's default memory.
  db.exec(`PRAGMA busy_timeout = 60000; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;
    PRAGMA cache_size = -262144; ${tableOf(shape)}`);
  return db;
}

function sync(path: string): void {
  const descriptor = openSync(path, "r+");
  fsyncSync(descriptor);
  closeSync(descriptor);
}

export function sqliteTable(target: Target, shape: Shape): Table {
  const db = open(target, shape);
  const schema = schemaOf(shape);
  const parse = (row: unknown): Order => schema.parse(row);
  const statements = new Map<string, StatementSync>();
  const prepared = (text: string): StatementSync =>
    statements.get(text) ?? statements.set(text, db.prepare(positional(text))).get(text)!;
  const query = (text: string, ...values: Cell[]): unknown[] => prepared(text).all(...values);
  const transaction = (body: () => unknown): void => {
    prepared("BEGIN IMMEDIATE").run();
    body();
    prepared("COMMIT").run();
  };
  const load = async (to: Target, batches: AsyncIterable<readonly Order[]>): Promise<void> => {
    const other = open(to, shape);
    const insert = other.prepare(positional(INSERT));
    other.exec("BEGIN");
    for await (const batch of batches) for (const order of batch) insert.run(...cellsOf(order));
    other.exec("COMMIT");
    other.close();
  };
  const csvLoader = (path: string, to: Target): Promise<void> =>
    load(to, batchesOfCsv(path, shape));
  const newProcess = (id: Id): Promise<string> =>
    sqliteProcess(fileOf(target), "SELECT reference FROM orders WHERE id = ?", id);
  return {
    ...statementsOf(query, parse),
    insert: (orders) =>
      transaction(() => {
        for (const order of orders) prepared(INSERT).run(...cellsOf(parse(order)));
      }),
    scan(order, visit) {
      for (const row of prepared(SCANS[order]).iterate()) visit(parse(row));
    },
    amend(id, isLocking) {
      if (!isLocking) return prepared(INCREMENT).run(id);
      return transaction(() => {
        const { placed, cents } = amended(parse(query(GET, id)[0]));
        prepared(AMEND).run(placed, cents, id);
      });
    },
    checkIndexes: () =>
      assert.deepEqual(Object.values(query("PRAGMA integrity_check(orders)")[0]!), ["ok"]),
    close: () => db.close(),
    backup: (path) => backup(db, path).then(() => sync(path)),
    restore(path, to) {
      copyFileSync(path, fileOf(to));
      return Promise.resolve(sync(fileOf(to)));
    },
    unlocked: (work) => work(),
    newProcess,
    commandGet: newProcess,
    exportAll(path) {
      let text = "";
      for (const row of prepared(SCANS.id).iterate()) {
        text += `${JSON.stringify(row)}\n`;
        if (text.length < WRITE_CHARACTERS) continue;
        appendFileSync(path, text);
        text = "";
      }
      appendFileSync(path, text);
      return Promise.resolve(sync(path));
    },
    importAll: (path, to) => load(to, rowsOfExport(path)),
    csvLoader,
    csvCommand: () => Promise.resolve(csvLoader),
  };
}

async function* rowsOfExport(path: string): AsyncGenerator<Order[]> {
  for await (const line of createInterface({ input: createReadStream(path) }))
    yield [JSON.parse(line) as Order];
}
