/** With UPDATE=1, the first test also records the requests for `coprocessor/replay.test.ts`. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import * as assert from "uvu/assert";
import { type Key, keyToBytes, prefixEnd } from "../../engine/base/bytes.ts";
import { orderedInt } from "../../engine/coprocessor/codec/table-keys.ts";
import { Request } from "../../engine/protocol/gen/coprocessor.ts";
import { connectTxn } from "../../client/index.ts";
import { base64, type Exchange, fromBase64, RECORDING } from "../rig/coprocessor/recording.ts";
import { afterRun, suite } from "../harness.ts";
import { QUERIES, SETUP } from "../rig/tidb/executor-queries.ts";
import { deploy, freshDatabase, type Session, session } from "../rig/tidb/fixture.ts";

const test = suite("tidb: executors");

async function resultOf(sql: Session, query: string): Promise<readonly string[]> {
  try {
    const rows = (await sql(query)).map((row) => JSON.stringify(row));
    return query.includes("order by") ? rows : rows.sort();
  } catch (error) {
    // One query overflows on purpose.
    if ((error as { errno?: number }).errno === 1690) return ["out of range"];
    throw new Error(`${query}: ${String(error)}`, { cause: error });
  }
}

/** Calls `ran` after each query, and with "" after the setup. */
async function compare(sql: Session, ran?: (query: string) => void): Promise<void> {
  const oracle = await freshDatabase("executors", "unistore");
  for (const statement of SETUP) await Promise.all([sql(statement), oracle(statement)]);
  ran?.("");
  const differences: string[] = [];
  for (const query of QUERIES) {
    const [ours, theirs] = [await resultOf(sql, query), await resultOf(oracle, query)];
    const only = (a: readonly string[], b: readonly string[]): string =>
      a.filter((row) => !b.includes(row)).join(" ");
    if (ours.join() !== theirs.join())
      differences.push(
        `${query}\n  Rutile: ${only(ours, theirs)}\n  unistore: ${only(theirs, ours)}`,
      );
    ran?.(query);
  }
  assert.ok(differences.length === 0, differences.join("\n"));
  assert.equal(
    await sql("select /*+ agg_to_cop() */ hex(min(bt)), hex(max(bt)) from t use index()"),
    [["0", "FFF"]],
  );
  const distinct =
    await sql(`select distinct_count from mysql.stats_histograms join information_schema.tables
    on table_id = tidb_table_id where (table_name, is_index, hist_id) = ('prefixed', 1, 1)`);
  assert.equal(distinct, [["5"]]);
}

async function record(): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "rutile-requests-"));
  afterRun(() => rmSync(directory, { recursive: true }));
  const log = join(directory, "log");
  const env = {
    REQUEST_LOG: log,
    NODE_OPTIONS: `--import ${new URL("../rig/tidb/record-requests.js", import.meta.url).href}`,
  };
  const deployment = await deploy({ stores: 1, env });
  const sql = await session("test", deployment.tidb);
  const all: Exchange[] = [];
  await compare(sql, (query) => {
    const lines = readFileSync(log, "utf8").split("\n").slice(all.length, -1);
    for (const line of lines) all.push([query, ...(line.split(" ") as [string, string])]);
  });
  const [first] = await sql(
    "select min(tidb_table_id) from information_schema.tables where table_schema = 'test'",
  );
  const start = `t${orderedInt(Number(first![0]))}` as Key;
  // System tables have ids below ours, and near 2^48.
  const end = prefixEnd(start.slice(0, 5) as Key);
  const exchanges = all.filter(([query, bytes]) => {
    const request = Request.decode(fromBase64(bytes));
    return (
      query !== "" &&
      request.ok &&
      request.value.ranges.every((range) => range.start >= start && range.end < end)
    );
  });
  const { client, close } = connectTxn([deployment.cluster.endpoints]);
  const pairs: [string, string][] = [];
  for await (const { key, value } of (await client.snapshot()).scan({
    start: keyToBytes(start),
    end: keyToBytes(end),
  }))
    pairs.push([base64(key), base64(value)]);
  close();
  await deployment.stop();
  writeFileSync(RECORDING, gzipSync(JSON.stringify({ pairs, exchanges })));
}

test("every executor, type and key layout gives the rows that unistore gives", async () => {
  if (process.env["UPDATE"] === "1") await record();
  else await compare(await freshDatabase("executors"));
});

test("results of many pages and regions are complete and in order", async () => {
  const sql = await freshDatabase("pages");
  const ids = Array.from({ length: 3000 }, (_, id) => id);
  const column = async (query: string): Promise<number[]> =>
    (await sql(query)).map(([value]) => Number(value));
  await sql("create table t (id int primary key, g int, key(g))");
  await sql("split table t by (1000), (1001)");
  await sql(`insert into t values ${ids.map((id) => `(${id}, ${id % 1000})`).join()}`);
  assert.equal(await column("select id from t order by id"), ids);
  assert.equal(await column("select id from t order by id desc"), ids.toReversed());
  assert.equal(
    await column("select id from t use index() order by -id limit 2500"),
    ids.toReversed().slice(0, 2500),
  );
  for (const hint of ["stream_agg()", "hash_agg()"]) {
    const sums = await column(
      `select /*+ agg_to_cop() ${hint} */ sum(id) from t group by g order by g`,
    );
    assert.equal(
      sums,
      ids.slice(0, 1000).map((g) => 3 * g + 3000),
    );
  }
  assert.is((await sql("admin checksum table t"))[0]![3], "6000");
  await sql("alter table t add c int default 1");
  const found = await column(
    "select /*+ index_lookup_pushdown(t, g) */ id * c from t where g >= 0",
  );
  assert.equal(
    found.sort((a, b) => a - b),
    ids,
  );
  const analyze = () => sql("analyze table t all columns with 100 samples");
  // TiDB adds the new column's statistics in the background, and takes its locks in another order.
  await analyze().catch((error: Error) => {
    assert.match(error.message, "Deadlock found");
    return analyze();
  });
  await sql("admin check table t");
});

test.run();
