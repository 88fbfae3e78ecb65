/** How `rutile chaos` treats the calls of a TiDB, without processes. */
import * as assert from "uvu/assert";
import { type Draw, replaying } from "../../../chaos/faults/draws.ts";
import { describeCoverage } from "../../../chaos/faults/traffic/coverage.ts";
import { isSuccess, LOST } from "../../../chaos/relay/exchange.ts";
import type { TidbServer } from "../../../chaos/tidb/server.ts";
import { type TablePage, Tables } from "../../../chaos/tidb/tables.ts";
import type { Column } from "../../../chaos/tidb/values.ts";
import { type Key, prefixEnd } from "../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { orderedInt, rowKey } from "../../../engine/coprocessor/codec/table-keys.ts";
import { FieldFlag, MysqlType } from "../../../engine/coprocessor/types/field-type.ts";
import { suite } from "../../harness.ts";
import { fault, relayOf } from "../../rig/chaos/mock-relay.ts";

const test = suite("chaos/tidb");

const column = (name: string, Tp: number, type: Partial<Column["type"]> = {}): Column => ({
  name: { O: name },
  type: { Tp, Flag: 0, Decimal: 0, Collate: "utf8mb4_bin", Elems: null, ...type },
});
const ID = column("id", MysqlType.LongLong, { Flag: FieldFlag.PrimaryKey });

const index = (id: number, name: string, ...offsets: number[]) => ({
  id,
  idx_name: { O: name },
  idx_cols: offsets.map((offset) => ({ offset })),
  is_primary: name === "PRIMARY",
});

function pageOf(name: string, info: Partial<TablePage["table_info"]> = {}): TablePage {
  const [database, table] = name.split(".") as [string, string];
  const plain = { cols: [ID], index_info: null, pk_is_handle: true, is_common_handle: false };
  return {
    db_info: { db_name: { O: database } },
    table_info: { name: { O: table }, ...plain, partition: null, ...info },
  };
}

const row = (table: number, id: number): Key => rowKey(table, orderedInt(id));
const entry = (table: number, id: number, datums: string): Key =>
  `t${orderedInt(table)}_i${orderedInt(id)}${datums}` as Key;
const text = (bytes: string): string => `\x01${encodeMemcomparable(bytes as Key)}`;
const META = `m${encodeMemcomparable("SchemaVersionKey" as Key)}\0\0\0\0\0\0\0s`;

const statement = { requestSource: "leader_external_Select" };
const query = (table: number, startTs: bigint, context = statement): object => ({
  context,
  startTs,
  ranges: [{ start: rowKey(table, "\0".repeat(8)), end: prefixEnd(rowKey(table, "")) }],
});

/** A relay for a TiDB that describes these tables. */
async function relayFor(pages: Record<number, TablePage>, draw: Draw = replaying([])) {
  const page = async (path: string): Promise<unknown> => pages[Number(path.split("/").at(-1))];
  const relay = relayOf(draw, "go", undefined, { tidb: { page } as TidbServer });
  await relay.call("KvGet", { context: { requestSource: "leader_internal_meta" }, key: META });
  return relay;
}

async function nameOf(page: TablePage, key: Key): Promise<string | undefined> {
  const tables = new Tables(async () => page);
  await tables.lookUp([key]);
  return tables.rowOf(key);
}

test("a key is named by its table, partition, index and values", async () => {
  assert.is(await nameOf(pageOf("shop.orders"), row(7, -3)), "shop.orders(id=-3)");
  const heap = pageOf("shop.log", { pk_is_handle: false });
  assert.is(await nameOf(heap, row(7, 3)), "shop.log(_tidb_rowid=3)");
  const partition = { definitions: [{ id: 8, name: { O: "p1" } }] };
  const events = pageOf("shop.events", { partition });
  assert.is(await nameOf(events, row(8, 1)), "shop.events[p1](id=1)");
  const users = pageOf("shop.users", {
    cols: [
      column("name", MysqlType.Varchar),
      column("mail", MysqlType.Varchar, { Collate: "utf8mb4_general_ci" }),
      column("born", MysqlType.Date),
    ],
    index_info: [index(1, "PRIMARY", 0), index(2, "by_mail", 1, 2)],
    pk_is_handle: false,
    is_common_handle: true,
  });
  const named = (key: Key): Promise<string | undefined> => nameOf(users, key);
  assert.is(await named(rowKey(7, text("o'h\xc3\xa4ra"))), "shop.users(name='o''hära')");
  assert.is(await named(rowKey(7, text("\x1b[2J"))), "shop.users(name=0x1b5b324a)");
  const mail = text("\0A\0@\x4e\x2d");
  assert.is(
    await named(entry(7, 2, `${mail}\x04\x19\xbc\x12\0\0\0\0\0${text("ann")}`)),
    "shop.users.by_mail(mail='a@<4e2d>', born='2027-01-09')",
  );
  assert.is(await named(entry(7, 2, `${mail}\x04\x19`)), "shop.users.by_mail(mail='a@<4e2d>')");
  assert.is(await named(rowKey(7, "\0")), "shop.users");
  assert.is(await nameOf(pageOf("shop.a\x1bb"), row(7, 1)), "shop.a\\x1bb(id=1)");
});

test("TiDB's own calls and those for system tables get no faults, and are not counted", async () => {
  const drawn: string[] = [];
  const pages = { 4: pageOf("mysql.user"), 7: pageOf("shop.orders") };
  const { call, injector } = await relayFor(pages, ({ site }) => void drawn.push(site));
  const own = { requestSource: "retry_leader_leader_internal_stats" };
  await call("KvGet", { key: META, version: 1n });
  await call("Coprocessor", query(7, 2n, own));
  await call("KvPrewrite", { context: own, startVersion: 3n, mutations: [{ key: row(7, 1) }] });
  await call("KvTxnHeartBeat", { startVersion: 3n, primaryLock: row(7, 1) });
  await call("KvResolveLock", { startVersion: 3n });
  await call("Coprocessor", query(4, 4n));
  assert.is(injector.traffic.calls, 0);
  await call("Coprocessor", query(7, 5n));
  await call("KvGet", { key: "mail/ann", version: 6n });
  assert.equal(drawn, ["scan shop.orders", "read mail"]);
  assert.is(injector.traffic.calls, 2);
});

test("a program that encodes its keys as TiDB does is not taken for TiDB", async () => {
  let draws = 0;
  const { begin, injector } = relayOf(() => void (draws += 1), "go");
  for (const key of [META, row(7, 1)]) await begin().get(key);
  await begin().scan("", "");
  assert.is(draws, 3);
  assert.not.ok(injector.traffic.housekeeping.isSeen);
});

test("one page serves all partitions of a table", async () => {
  const definitions = Array.from({ length: 8192 }, (_, id) => ({ id, name: { O: `p${id}` } }));
  let reads = 0;
  const tables = new Tables(async () => {
    reads += 1;
    return pageOf("shop.events", { partition: { definitions } });
  });
  await tables.lookUp(definitions.map(({ id }) => row(id, 1)));
  assert.is(reads, 1);
  assert.is(tables.rowOf(row(0, 1)), "shop.events[p0](id=1)");
  assert.is(tables.rowOf(row(8191, 1)), "shop.events[p8191](id=1)");
});

test("a query fails with a store's error, which the summary counts for its table", async () => {
  const draw = replaying([fault("store-error", "scan shop.orders")]);
  const { call, injector, acted, arrived } = await relayFor({ 7: pageOf("shop.orders") }, draw);
  assert.is(await call("Coprocessor", query(7, 1n)), LOST);
  const repeat = await call("Coprocessor", query(7, 1n));
  assert.match(repeat.ok ? (repeat.response as { otherError: string }).otherError : "", "IO error");
  assert.not.ok(isSuccess(repeat));
  assert.not.ok(arrived.some(({ method }) => method === "Coprocessor"));
  assert.is(acted[0]!.request, "T1's scan from shop.orders");
  assert.ok(isSuccess(await call("Coprocessor", query(7, 2n))));
  assert.equal(describeCoverage(injector.traffic.tallies.coverage).slice(1), [
    "  reads: 1 of 2 met a fault, and the program saw 1 of them fail",
    "Every sort of request met a fault:",
    "  scan from shop.orders",
  ]);
});

test("a saved fault finds its row although the table has another id", async () => {
  const saved = fault("busy", "read shop.orders", { number: 9, key: "shop.orders(id=2)" });
  const { begin, acted } = await relayFor({ 31: pageOf("shop.orders") }, replaying([saved]));
  for (const id of [1, 2, 3]) await begin().get(row(31, id));
  assert.equal(
    acted.map(({ request }) => request),
    ["T2's read of shop.orders(id=2)"],
  );
});

test("a table is looked up again after DDL, and keeps its id if TiDB does not describe it", async () => {
  const pages: Record<number, TablePage> = {};
  const { begin, call, acted } = await relayFor(pages, ({ site }) => fault("busy", site));
  await begin().get(row(7, 1));
  pages[7] = pageOf("shop.old");
  await begin().get(row(7, 1));
  pages[7] = pageOf("shop.new");
  const context = { requestSource: "leader_internal_ddl" };
  await call("KvPrewrite", { context, startVersion: 99n, mutations: [{ key: META }] });
  await begin().get(row(7, 1));
  assert.equal(
    acted.map(({ request }) => request),
    ["T1's read of t_7_r_1", "T2's read of shop.old(id=1)", "T3's read of shop.new(id=1)"],
  );
});

test("a write over a row that a query has missed is named a lost update", async () => {
  const { begin, call, injector } = await relayFor({ 7: pageOf("shop.stock") });
  const [first, second] = [begin(), begin()];
  await call("Coprocessor", query(7, 1n));
  await second.commit(row(7, 1));
  await first.commit(row(7, 1));
  const { transactions, tables } = injector.traffic;
  assert.equal(transactions.explain((key) => tables.rowOf(key)!).slice(0, 3), [
    "Possible cause: a lost update. T1 and T2 form a cycle, so no serial order explains them:",
    "  T1 read shop.stock(id=1), and did not see that T2 wrote it",
    "  T2 wrote shop.stock(id=1), and T1 overwrote that",
  ]);
});

test.run();
