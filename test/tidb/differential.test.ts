/**
 * Generated queries give the same results with and without push-down. `DIFFERENTIAL_QUERIES` and
 * `DIFFERENTIAL_SEED` choose the run. The table `tN` in a reported query is that of seed N.
 * `DIFFERENTIAL_ONLY` is a pattern that selects queries, and `DIFFERENTIAL_UNISTORE=1` shows
 * whether a difference also occurs without Rutile.
 */
import * as assert from "uvu/assert";
import { suite } from "../harness.ts";
import { TEMPLATES } from "../rig/tidb/differential/functions.ts";
import {
  EXPLAINED_ROUNDS,
  QUERIES_PER_ROUND,
  runDifferential,
} from "../rig/tidb/differential/run.ts";
import { freshDatabase, session } from "../rig/tidb/fixture.ts";

const test = suite("tidb/differential");

const SESSIONS = 5;
/** About 0.55 % of the queries meet a fault of TiDB. The base allows for chance in short runs. */
const EXCLUDED_SHARE = 0.007;
const EXCLUDED_BASE = 10;
const OPERATORS = "TableRangeScan IndexRangeScan Selection Projection HashAgg StreamAgg TopN Limit";
const AGGREGATES = "count sum min max firstrow bit_and bit_or bit_xor";

function setting(name: string, fallback: number): number {
  const value = Number(process.env[name] ?? fallback);
  assert.ok(Number.isSafeInteger(value) && value > 0, `${name} must be a positive integer`);
  return value;
}

test("push-down changes no result, error code or warning code", async () => {
  const queries = setting("DIFFERENTIAL_QUERIES", 5000);
  const seed = setting("DIFFERENTIAL_SEED", 1);
  const pattern = process.env["DIFFERENTIAL_ONLY"];
  const only = pattern ? new RegExp(pattern) : undefined;
  const backend = process.env["DIFFERENTIAL_UNISTORE"] === "1" ? "unistore" : "rutile";
  const name = "differential";
  const sessions = [
    { tested: await freshDatabase(name, backend), tikv: await freshDatabase(name, "tikv") },
  ];
  while (sessions.length < SESSIONS)
    sessions.push({ tested: await session(name, backend), tikv: await session(name, "tikv") });
  const report = await runDifferential(sessions, seed, queries, only);
  for (const [verdict, count] of report.counts)
    console.log(`${String(count).padStart(8)} ${verdict}`);
  for (const difference of report.differences) console.log(difference);
  assert.is(report.differences.length, 0, "queries with a difference");
  if (only !== undefined) return assert.ok(report.counts.size > 0, "the pattern selects a query");
  assert.ok(
    (report.counts.get("same rows") ?? 0) >= Math.floor(queries * 0.8),
    "most queries succeed",
  );
  const excluded = [...report.counts]
    .filter(([verdict]) => verdict.startsWith("excluded"))
    .reduce((sum, [, count]) => sum + count, 0);
  const most = Math.floor(EXCLUDED_BASE + EXCLUDED_SHARE * queries);
  assert.ok(excluded <= most, `${excluded} queries are excluded; at most ${most} may be`);

  if (queries < EXPLAINED_ROUNDS * QUERIES_PER_ROUND) return;
  const functions = new Set(TEMPLATES.map((one) => one.name));
  assert.is(functions.size, 149);
  const expected = [...functions, ...`${OPERATORS} ${AGGREGATES}`.split(" ")];
  // TiDB folds PI() to a constant. It lists the period functions, but gives them no signature.
  assert.equal(
    expected.filter((called) => !report.pushed.has(called)),
    ["pi", "period_add", "period_diff"],
  );
});

test.run();
