/** Runs the differential test in rounds. Each has its own table, rows, time zone and encodings. */
import type { Session } from "../fixture.ts";
import { knownFault } from "./known-faults.ts";
import { agree, describeOutcome, execute, type Outcome } from "./outcome.ts";
import { type Query, randomQuery } from "./queries.ts";
import { seeded } from "./random.ts";
import { createTable, INDEXED, insertRows, type Layout } from "./table.ts";

export interface Report {
  /** How many queries ended in each way. */
  readonly counts: Map<string, number>;
  readonly differences: string[];
  /** The operators and functions that EXPLAIN showed in coprocessor tasks. */
  readonly pushed: Set<string>;
}

export const QUERIES_PER_ROUND = 1000;
/** EXPLAIN doubles the cost of a query, so later rounds go without. */
export const EXPLAINED_ROUNDS = 2;

const ZONES = ["UTC", "America/New_York", "+05:30", "Australia/Lord_Howe", "Asia/Shanghai"];
const HANDLES = ["int", "common", "hidden"] as const;

export interface Sides {
  readonly tested: Session;
  /** TiDB on TiKV. Where those two disagree, a store may give TiKV's result. */
  readonly tikv: Session;
}

/** A round depends only on its seed, which counts up from `seed`. Sessions share the rounds. */
export async function runDifferential(
  sessions: readonly Sides[],
  seed: number,
  queries: number,
  only?: RegExp,
): Promise<Report> {
  const report: Report = { counts: new Map(), differences: [], pushed: new Set() };
  const work = async (sides: Sides, first: number): Promise<void> => {
    for (const sql of [sides.tested, sides.tikv]) {
      // The client would compile a parser for each new list of result columns.
      sql.connection.config.disableEval = true;
      // TiDB does not send its SQL mode, so stores cannot apply NO_ZERO_DATE or NO_ZERO_IN_DATE.
      await sql("set sql_mode = '', tidb_executor_concurrency = 1");
    }
    for (let round = first; round * QUERIES_PER_ROUND < queries; round += sessions.length) {
      const count = Math.min(QUERIES_PER_ROUND, queries - round * QUERIES_PER_ROUND);
      await runRound(sides, seed + round, count, round < EXPLAINED_ROUNDS, report, only);
    }
  };
  await Promise.all(sessions.map(work));
  return report;
}

async function runRound(
  { tested: sql, tikv }: Sides,
  seed: number,
  count: number,
  explains: boolean,
  report: Report,
  only: RegExp | undefined,
): Promise<void> {
  const table = `t${seed}`;
  const layout: Layout = {
    handle: HANDLES[seed % HANDLES.length]!,
    zone: ZONES[seed % ZONES.length]!,
    rowFormat: seed % 4 === 3 ? 1 : 2,
    chunks: seed % 7 !== 4,
  };
  const queries = Array.from({ length: count }, (_, i) =>
    randomQuery(seeded(seed, i), seed * QUERIES_PER_ROUND + i, table, layout),
  ).filter(({ pushed }) => only?.test(pushed) ?? true);
  if (queries.length === 0) return;
  await fill(sql, table, layout, seed);
  let filled: Promise<void> | undefined;
  const onTikv = async ({ pushed, ordered, simple }: Query): Promise<Outcome> => {
    await (filled ??= fill(tikv, table, layout, seed));
    return execute(tikv, pushed, ordered, simple);
  };
  // One snapshot saves a timestamp per query, and TiDB keeps the rows that it fetched by key.
  await sql("begin");
  for (const query of queries) {
    if (explains) await checkPlans(sql, query, report);
    const verdict = await compare(sql, query, onTikv, report);
    report.counts.set(verdict, (report.counts.get(verdict) ?? 0) + 1);
  }
  await sql("rollback");
}

async function fill(sql: Session, table: string, layout: Layout, seed: number): Promise<void> {
  await sql(`set time_zone = '${layout.zone}', tidb_enable_chunk_rpc = ${Number(layout.chunks)}`);
  await sql(`set tidb_row_format_version = ${layout.rowFormat}`);
  // Indexes make every query on their table dearer to plan.
  await sql(createTable(table, layout, []));
  await sql(createTable(`${table}_indexed`, layout, INDEXED));
  await sql(insertRows(`${table}_indexed`, layout, seeded(seed)));
  await sql(insertRows(table, layout, seeded(seed)));
}

async function compare(
  sql: Session,
  query: Query,
  onTikv: (query: Query) => Promise<Outcome>,
  report: Report,
): Promise<string> {
  const run = (text: string): Promise<Outcome> => execute(sql, text, query.ordered, query.simple);
  const pushed = await run(query.pushed);
  const local = await run(query.local);
  if (agree(query, pushed, local)) return pushed.error === undefined ? "same rows" : "same error";

  // TiDB has two evaluators, which do not always agree with each other.
  await sql("set tidb_enable_vectorized_expression = 0");
  const byRow = await run(query.local);
  // TiDB evaluates the sort keys of a pushed query again.
  const pushedByRow = await run(query.pushed);
  await sql("set tidb_enable_vectorized_expression = 1");
  if (agree(query, pushedByRow, byRow)) return "same as TiDB's row evaluator";

  // If there are several errors, TiDB reports that of the first argument and a store that of the
  // first row.
  for (const text of pushed.error && local.error ? query.perRow() : []) {
    const alone = await run(text);
    if (agree(query, pushed, alone)) return "same error in the first row that fails";
    if (alone.error !== undefined) break;
  }

  const matches = async (text: string, inexact = query.inexact): Promise<boolean> =>
    agree({ ...query, inexact }, pushed, await run(text));
  const fault = await knownFault({ query, pushed, local, byRow, matches });
  if (fault !== undefined) return `excluded: ${fault}`;
  const reference = await onTikv(query);
  if (agree(query, pushed, reference)) return "same as TiKV, which differs from TiDB";
  if (!agree(query, reference, local) && !agree(query, reference, byRow))
    return "excluded: TiDB and TiKV disagree with each other too";
  const lines = [
    query.pushed,
    `pushed: ${describeOutcome(query, pushed, local)}`,
    `local:  ${describeOutcome(query, local, pushed)}`,
    `TiKV:   ${describeOutcome(query, reference, pushed)}`,
  ];
  if (!agree(query, local, byRow)) lines.push(`by row: ${describeOutcome(query, byRow, pushed)}`);
  report.differences.push(lines.join("\n  "));
  return "different";
}

async function checkPlans(sql: Session, query: Query, report: Report): Promise<void> {
  const inStore = async (text: string): Promise<string[]> => {
    const { rows } = await execute(sql, `explain ${text}`, true, false);
    return rows.filter((row) => row[2] === "cop[tikv]").map((row) => `${row[0]} ${row[4]}`);
  };
  const steps = (await inStore(query.pushed)).join(" ");
  for (const [name] of steps.matchAll(/\w+(?=\()|[A-Z][A-Za-z]+(?=_\d)/g))
    report.pushed.add(name.replace(/_\d+$/, ""));
  if ((await inStore(query.local)).length > 0)
    throw new Error(`uses the coprocessor: ${query.local}`);
}
