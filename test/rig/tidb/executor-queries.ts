/**
 * SQL that makes TiDB push down every executor, over every type and every layout of keys and rows.
 */

const TYPES = {
  i: ["bigint", "-9223372036854775808", "9223372036854775807", "-129", "70000"],
  u: ["bigint unsigned", "0", "18446744073709551615", "200", "4000000000"],
  f: ["float", "-1.5", "3.25e10", "0", "0.1"],
  r: ["double", "-2.5e10", "0.125", "0", "7"],
  d: ["decimal(30,4)", "-99999999999999999999.9999", "0", "1.5", "0.0001"],
  v: ["varchar(20)", "''", "'a  '", "'12345678'", "'größer'"],
  ci: ["varchar(20) collate utf8mb4_general_ci", "'Ab '", "'b'", "'Ç'", "'zz'"],
  b: ["varbinary(300)", "x'00'", "'z '", "repeat('x', 300)", "''"],
  dt: [
    "datetime(3)",
    "'1000-01-01'",
    "'9999-12-31 23:59:59.999'",
    "'2024-02-29 01:02:03'",
    "'2000-01-01'",
  ],
  ts: ["timestamp null", "'1971-01-01'", "'2038-01-01'", "'2024-07-01 12:00:00'", "'2024-01-01'"],
  da: ["date", "'0001-01-01'", "'2024-02-29'", "'1999-12-31'", "'9999-12-31'"],
  tm: ["time(6)", "'-838:59:59'", "'00:00:00.000001'", "'12:00:00'", "0"],
  y: ["year", "1901", "2155", "0", "2024"],
  e: ["enum('z','a','m')", "'z'", "'a'", "'m'", "'a'"],
  s: ["set('z','a','m')", "''", "'z,m'", "'a'", "'z'"],
  bt: ["bit(12)", "0", "4095", "200", "1"],
  j: ["json", `'{"a":[1,2.5]}'`, "'null'", `'"x"'`, "'7'"],
  vec: ["vector", "'[1,2]'", "'[]'", "'[0.5]'", "'[-1,0,3]'"],
};
const INDEXED = Object.keys(TYPES).filter((name) => name !== "j" && name !== "vec");

function typedRows(firstId: number): string {
  const row = (n: number): string =>
    Object.values(TYPES)
      .map((values) => values[n + 1] ?? "null")
      .join();
  return [0, 1, 2, 3, 4].map((n) => `(${firstId + n},${row(n)})`).join();
}

const KEYED_ROWS =
  "(1,'a ','Xy ',1),(2,'Bcd','b',null),(3,'c','Zebra  ',3),(4,'dddddddddd  ',null,4),(5,'e','q',null)";
const KEYED_COLUMNS = "n int, v varchar(20), c varchar(20) collate utf8mb4_general_ci, x int";
const LOCAL_INDEXES = "key k(c, x), unique u(x, v), key p(c(2))";
const GLOBAL_INDEXES = "key k(c, x) global, unique u(x, v) global, key p(c(2))";
const LAYOUTS = {
  row_id: `(${KEYED_COLUMNS}, ${LOCAL_INDEXES})`,
  int_handle: `(${KEYED_COLUMNS}, primary key(n), ${LOCAL_INDEXES})`,
  common: `(${KEYED_COLUMNS}, primary key(v, n) clustered, ${LOCAL_INDEXES})`,
  common_ci: `(${KEYED_COLUMNS}, primary key(n, v) clustered, ${LOCAL_INDEXES}) collate utf8mb4_unicode_ci`,
  prefixed: `(${KEYED_COLUMNS}, primary key(v(2)) clustered, ${LOCAL_INDEXES})`,
  parted: `(${KEYED_COLUMNS}, ${GLOBAL_INDEXES}) partition by hash(n) partitions 2`,
  parted_common: `(${KEYED_COLUMNS}, primary key(v, n) clustered, ${GLOBAL_INDEXES}) partition by hash(n) partitions 2`,
};

export const SETUP: readonly string[] = [
  "set time_zone = 'Europe/Berlin', tidb_opt_projection_push_down = 1",
  `create table t (id int primary key, ${Object.entries(TYPES)
    .map(([name, [type]]) => `${name} ${type}`)
    .join()},
    ${INDEXED.map((name) => `key ${name}(${name})`).join()})`,
  "set tidb_row_format_version = 1",
  `insert into t values ${typedRows(-5)}`,
  "set tidb_row_format_version = 2",
  `insert into t values ${typedRows(1)}`,
  "alter table t add late timestamp default '2020-06-01 10:00:00', add le enum('p','q') default 'q', add lb bit(3) default 5, add ln int",
  ...Object.entries(LAYOUTS).flatMap(([name, layout]) => [
    `create table ${name} ${layout}`,
    `insert into ${name} values ${KEYED_ROWS}`,
  ]),
  "create table high (id bigint unsigned primary key, a int, b int, j json, key(a), unique(b), key m((cast(j as signed array))))",
  "insert into high values (1, 1, 1, '[1,2]'), (18446744073709551615, 2, 2, '[2,3]'), (9223372036854775808, 2, null, '[]')",
  `create table wide (${Array.from({ length: 260 }, (_, n) => `c${n} int`).join()})`,
  "insert into wide (c0, c259) values (1, 2), (null, 3)",
];

const PUSHED = "/*+ agg_to_cop() hash_agg() */";

/** None of them writes to a table. Those without ORDER BY are compared as sets. */
export const QUERIES: readonly string[] = [
  "select * from t order by id",
  "select * from t where id in (-4, 2) or id > 3 order by id desc",
  ...INDEXED.flatMap((c) => [
    `select ${c}, id from t use index(${c}) order by ${c} desc, id desc`,
    `select ${PUSHED} ${c}, count(*), sum(id) from t use index() group by ${c}`,
    `select id, ${c} from t use index() order by ${c}, id desc limit 5`,
  ]),
  // Unistore gets the MAX of a BIT wrong, and sends no sketch for a prefixed common handle.
  // `executors.test.ts` states those two results.
  ...INDEXED.filter((c) => c !== "bt").map(
    (c) => `select ${PUSHED} min(${c}), max(${c}), count(${c}) from t use index()`,
  ),
  `select ${PUSHED} sum(i), sum(u), sum(r), sum(d), avg(i), avg(d), avg(r), sum(e), sum(bt) from t`,
  `select ${PUSHED} bit_and(i), bit_or(i), bit_xor(u), bit_and(ln), sum(ln) from t group by id > 0`,
  `select ${PUSHED} count(*), sum(i), bit_and(i) from t where id > 100`,
  `select ${PUSHED} v, e, j, count(*) from t group by v, e, j`,
  "select /*+ agg_to_cop() stream_agg() */ ci, count(*), max(id) from t use index(ci) group by ci order by ci",
  "select json_extract(j, '$.a[1]'), json_type(j) from t",
  "select id from t use index() where r >= 0 and v like '%e%' order by id limit 1",
  "select id from t use index() where 1 / r > 0",
  "show warnings",
  "select id from t use index() where i + 1 > 0",
  ...Object.keys(LAYOUTS).flatMap((name) => [
    `analyze table ${name} all columns`,
    `select * from ${name} use index()`,
    ...["k", "u", "p"].map((index) => `select * from ${name} use index(${index})`),
    `select n, v, x from ${name} use index(u)`,
    `select c, x from ${name} use index(k) where c > 'b' order by c desc limit 2`,
    `select /*+ index_lookup_pushdown(${name}, k) */ * from ${name} where c > 'a'`,
  ]),
  "select c, x from parted partition(p1) use index(k)",
  "select _tidb_rowid, n from row_id",
  "select id from high use index() order by id",
  "select id, a from high use index(a)",
  "select id, b from high use index(b)",
  "select /*+ use_index_merge(high, m) */ id from high where 2 member of (j)",
  "select c0, c100, c259 from wide",
  "analyze table t, high all columns",
  ...[
    ["histograms", "distinct_count, null_count, tot_col_size"],
    ["top_n", "hex(value), count"],
  ].map(
    ([
      table,
      columns,
    ]) => `select table_name, is_index, hist_id, ${columns} from mysql.stats_${table}
    join information_schema.tables on table_id = tidb_table_id where table_schema = database()
    and (table_name, is_index, hist_id) != ('prefixed', 1, 1)`,
  ),
  "set tidb_enable_chunk_rpc = 0",
  "select * from t order by id",
  `select ${PUSHED} e, sum(d), avg(r), min(tm), max(ts) from t group by e`,
  "set tidb_enable_chunk_rpc = 1",
];
