/**
 * Random queries, each in two forms. One lets TiDB push work to the coprocessor. The other fetches
 * the rows by key below a LIMIT, so that TiDB decodes and evaluates everything itself.
 */
import { type Generator, generator } from "./expressions.ts";
import { TEMPLATES } from "./functions.ts";
import type { Random } from "./random.ts";
import { COLUMNS, idOf, INDEXED, type Layout, ROWS } from "./table.ts";

export interface Query {
  readonly pushed: string;
  readonly local: string;
  /** The local form for each row alone. */
  readonly perRow: () => readonly string[];
  readonly ordered: boolean;
  /** Whether the result is that of a transcendental function. */
  readonly inexact: boolean;
  /** Whether it is one function of columns and literals, evaluated once per row. */
  readonly simple: boolean;
}

interface Shape {
  readonly select: string;
  readonly where?: string;
  readonly tail?: string;
  readonly index?: string;
  /** How many rows to read. An error in one row hides the results of all others. */
  readonly rows: number;
  readonly inexact?: boolean;
  readonly simple?: boolean;
}

const HASH = "/*+ agg_to_cop() hash_agg() */";
const STREAM = "/*+ agg_to_cop() stream_agg() */";
const LIMIT = "/*+ limit_to_cop() */";

/** `number` steps through the functions, so that a short run meets them all. */
export function randomQuery(random: Random, number: number, table: string, layout: Layout): Query {
  const sql = generator(random);
  const shape =
    number % 3 < 2
      ? scalar(random, sql, number - Math.floor(number / 3))
      : random.pick([selection, aggregation, topN, indexScan, indexScan, projection])(random, sql);
  const { select, where = "true", tail = "", index, rows } = shape;
  const first = random.below(ROWS - rows + 1);
  const ids = Array.from({ length: rows }, (_, i) => idOf(first + i, layout));
  const range = rows === ROWS ? "" : `id between ${ids[0]} and ${ids.at(-1)} and `;
  const used = new Set(["id", "n", ...(`${select} ${where} ${tail}`.match(/\bc_\w+/g) ?? [])]);
  const source = index ? `${table}_indexed use index (${index})` : `${table} use index ()`;
  const localFor = (keys: readonly string[]): string => {
    const fetched = `select ${[...used].join(", ")} from ${table} use index (primary) where id in (${keys.join(",")}) limit ${ROWS}`;
    return `select ${select.replace(/^\/\*.*?\*\//, "")} from (${fetched}) t where ${where} ${tail}`;
  };
  return {
    pushed: `select ${select} from ${source} where ${range}${where} ${tail}`,
    local: localFor(ids),
    perRow: () => ids.map((id) => localFor([id])),
    ordered: tail.includes("order by"),
    inexact: shape.inexact ?? false,
    simple: shape.simple ?? false,
  };
}

/** TiDB pushes few projections, but it pushes the argument of an aggregate over one row. */
function scalar(random: Random, sql: Generator, number: number): Shape {
  const template = TEMPLATES[number % TEMPLATES.length]!;
  const depth = random.pick([1, 1, 2, 3]);
  const select = `${HASH} n, max(${sql.call(template, depth)}) v`;
  return {
    select,
    tail: "group by n",
    rows: 6,
    inexact: template.sort === "inexact",
    simple: depth === 1,
  };
}

function selection(random: Random, sql: Generator): Shape {
  return { select: `id, ${random.pick(COLUMNS).name}`, where: sql.expression("bool", 2), rows: 12 };
}

function projection(_: Random, sql: Generator): Shape {
  return { select: `n, json_extract(${sql.expression("json", 1)}, '$[0]') v`, rows: 6 };
}

function aggregation(random: Random, sql: Generator): Shape {
  const name = random.pick(["count", "sum", "avg", "min", "max", "bit_and", "bit_or", "bit_xor"]);
  const value = sql.expression(/count|min|max/.test(name) ? "any" : "number", random.below(2));
  const keys = Array.from({ length: random.below(3) }, () =>
    sql.expression("any", random.below(2)),
  );
  const select = `min(n), count(*), ${name}(${value}) v`;
  if (keys.length === 0) return { select: `${random.pick([HASH, STREAM])} ${select}`, rows: 12 };
  // A column that is not grouped by takes its value from the first row.
  return {
    select: `${HASH} ${select}, ${random.pick(COLUMNS).name}`,
    tail: `group by ${keys.join(", ")}`,
    rows: 12,
  };
}

function topN(random: Random, sql: Generator): Shape {
  const key = (): string =>
    `${sql.expression("any", random.below(2))} ${random.pick(["asc", "desc"])}`;
  const tail = `order by ${key()}, ${key()}, n limit ${random.below(3)}, ${1 + random.below(6)}`;
  return { select: `${LIMIT} n, ${random.pick(COLUMNS).name}`, tail, rows: 12 };
}

function indexScan(random: Random): Shape {
  const { name, literal } = random.pick(INDEXED);
  const comparison = `${name} ${random.pick(["<", ">=", "!=", "<=>"])} ${literal(random)}`;
  const where = random.pick([comparison, comparison, `${name} is not null`, "c_period > 7000"]);
  const scan = { index: name, where, rows: ROWS };
  const direction = random.pick(["asc", "desc"]);
  const order = [name, "c_period", "id"].map((key) => `${key} ${direction}`).join(", ");
  return random.pick([
    { ...scan, select: `id, ${name}, c_period` },
    { ...scan, select: `id, ${random.pick(COLUMNS).name}` },
    {
      ...scan,
      select: `${LIMIT} id, ${name}`,
      tail: `order by ${order} limit ${1 + random.below(9)}`,
    },
    { ...scan, select: `${STREAM} min(id), count(*), sum(c_period)`, tail: `group by ${name}` },
  ]);
}
