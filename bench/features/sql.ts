/** The orders as users of SQL keep them: a table with columns and indexes. */
import { COLUMNS, type IdRange, type Order, type Shape } from "./orders.ts";
import { type Awaitable, PAGE_ROWS, type ScanOrder, type Table } from "./target.ts";

/** Runs a prepared statement. Its parameters are `$1`, `$2` and so on, each once and in order. */
export type Cell = number | string;
export type Query = (text: string, ...values: Cell[]) => Awaitable<readonly unknown[]>;

type Statements = Pick<
  Table,
  | "get"
  | "getMany"
  | "byReference"
  | "newestOf"
  | "firstPage"
  | "count"
  | "countByCustomer"
  | "countByStatus"
  | "closeOrders"
  | "buildIndex"
  | "dropIndex"
  | "remove"
>;

export const GET = "SELECT * FROM orders WHERE id = $1";
export const AMEND = "UPDATE orders SET placed = $1, cents = $2 WHERE id = $3";
/** What `amended` does, without a read. */
export const INCREMENT = "UPDATE orders SET placed = placed + 1, cents = cents + 1 WHERE id = $1";
export const INSERT = "INSERT INTO orders VALUES ($1, $2, $3, $4, $5, $6, $7)";
export const SCANS: Readonly<Record<ScanOrder, string>> = {
  id: "SELECT * FROM orders ORDER BY id",
  reverse: "SELECT * FROM orders ORDER BY id DESC",
  customer: "SELECT * FROM orders ORDER BY customer, placed",
};

export const tableOf = ({ key }: Shape): string =>
  `CREATE TABLE IF NOT EXISTS orders (
    id ${key === "integer" ? "INTEGER" : "TEXT"} PRIMARY KEY, reference TEXT UNIQUE,
    customer INTEGER, placed BIGINT, status TEXT, cents INTEGER, note TEXT);
  CREATE INDEX IF NOT EXISTS by_customer ON orders (customer, placed)`;

export const cellsOf = (order: Order): Cell[] => COLUMNS.map((name) => order[name]);

/** SQLite pays for no promise. */
const then = <T, U>(value: Awaitable<T>, next: (value: T) => U): Awaitable<U> =>
  value instanceof Promise ? value.then(next) : next(value);

/** `parse` is the schema, which a collection also runs for each row. */
export function statementsOf(query: Query, parse: (row: unknown) => Order): Statements {
  const all = (text: string, ...values: Cell[]): Awaitable<Order[]> =>
    then(query(text, ...values), (rows) => rows.map(parse));
  const one = (text: string, value: Cell): Awaitable<Order | undefined> =>
    then(query(text, value), ([row]) => (row === undefined ? undefined : parse(row)));
  const count = (where: string, ...values: Cell[]): Awaitable<number> =>
    then(
      query(`SELECT count(*) AS n FROM orders ${where}`, ...values),
      ([row]) => (row as { n: number }).n,
    );
  const inRange = (text: string, { start, end }: IdRange): Awaitable<unknown> =>
    query(`${text} WHERE id >= $1 AND id < $2`, start, end);
  const newest = `SELECT * FROM orders WHERE customer = $1 ORDER BY placed DESC LIMIT ${PAGE_ROWS}`;
  const firstPage = `${SCANS.id} LIMIT ${PAGE_ROWS}`;
  return {
    get: (id) => one(GET, id),
    getMany: (ids) =>
      all(`SELECT * FROM orders WHERE id IN (${ids.map((_, i) => `$${i + 1}`).join()})`, ...ids),
    byReference: (reference) => one("SELECT * FROM orders WHERE reference = $1", reference),
    newestOf: (customer) => all(newest, customer),
    firstPage: () => all(firstPage),
    count: () => count(""),
    countByCustomer: () => count("WHERE customer >= 0"),
    countByStatus: (status) => count("WHERE status = $1", status),
    closeOrders: (range) => inRange("UPDATE orders SET status = 'closed'", range),
    buildIndex: () => query("CREATE INDEX by_status ON orders (status, cents)"),
    dropIndex: () => query("DROP INDEX by_status"),
    remove: (range) => (range ? inRange("DELETE FROM orders", range) : query("DELETE FROM orders")),
  };
}
