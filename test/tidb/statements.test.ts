import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { afterRun, suite } from "../harness.ts";
import { freshDatabase } from "../rig/tidb/fixture.ts";

const test = suite("tidb/statements");

for (const backend of ["unistore", "rutile"] as const) {
  test(`TiDB on ${backend} inserts, updates, deletes and selects rows`, async () => {
    const sql = await freshDatabase("statements", backend);
    await sql("create table t (id int primary key, name varchar(8), price decimal(6, 2))");
    await sql("insert into t values (1, 'é', 1.5), (2, null, 2), (3, 'c', 3)");
    await sql("update t set price = price * 2 where name is null");
    await sql("delete from t where price = 3");
    assert.equal(await sql("select * from t order by id"), [
      ["1", "é", "1.50"],
      ["2", null, "4.00"],
    ]);
  });
}

test("a checksum covers a table that has empty regions", async () => {
  const sql = await freshDatabase("checksums");
  await sql("create table t (id int primary key, v int)");
  await sql("insert into t values (1, 1), (450, 2), (999, 3)");
  const whole = await sql("admin checksum table t");
  assert.is(whole[0]![3], "3");
  await sql("split table t between (0) and (10000) regions 10");
  assert.equal(await sql("admin checksum table t"), whole);
});

test("IMPORT INTO verifies the rows that it has ingested", async () => {
  const sql = await freshDatabase("imports");
  await sql("create table digits (d int primary key)");
  await sql("insert into digits values (0), (1), (2), (3), (4), (5), (6), (7), (8), (9)");
  await sql("create table t (id int primary key, v int, key (v))");
  await sql(`import into t from select a.d * 1000 + b.d * 100 + c.d * 10 + e.d, a.d
    from digits a, digits b, digits c, digits e`);
  assert.equal(await sql("select count(*), sum(v) from t"), [["10000", "45000"]]);
  await sql("admin check table t");
});

test("a point read costs request units for its bytes", async () => {
  const sql = await freshDatabase("costs");
  await sql("create table t (id int primary key, v longblob)");
  await sql("insert into t values (1, repeat('a', 1 << 20)), (2, repeat('b', 1 << 20))");
  for (const [ids, units] of [
    ["1", 16],
    ["1, 2", 32],
  ] as const) {
    await sql(`select length(v) from t where id in (${ids})`);
    const [row] = await sql("select json_extract(@@tidb_last_query_info, '$.ru_consumption')");
    assert.ok(Number(row![0]) >= units, `${row![0]} units for the rows ${ids}`);
  }
});

test("the log level of PD can be set", async () => {
  const sql = await freshDatabase("settings");
  await sql("set config pd `log.level` = 'info'");
  assert.equal(await sql("show warnings"), []);
});

test("BACKUP to storage that the stores do not allow fails with advice", async () => {
  const sql = await freshDatabase("backups");
  await sql("create table t (id int primary key)");
  const directory = mkdtempSync(join(tmpdir(), "rutile-backup-"));
  afterRun(() => rmSync(directory, { recursive: true, force: true }));
  const outcome = await sql(`backup database backups to 'local://${directory}'`).catch(String);
  assert.match(String(outcome), "add it to backup.allowed-storage");
});

test.run();
