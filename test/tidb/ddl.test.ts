import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { waitFor } from "../../bench/cluster/processes.ts";
import { suite } from "../harness.ts";
import { eventually } from "../rig/runtime/eventually.ts";
import { freshDatabase, session, type Session, sharedDeployment } from "../rig/tidb/fixture.ts";

const test = suite("tidb/ddl");

const numbers = (count: number): string =>
  `with recursive c (n) as (select 1 union all select n + 1 from c where n < ${count})`;
/** Rows separated by `;`, columns by `,`. */
const textOf = async (sql: Session, query: string): Promise<string> => (await sql(query)).join(";");
const errorOf = (work: Promise<unknown>): Promise<string> => work.then(() => "no error", String);

test("ADD INDEX ingests several regions while rows change", async () => {
  const sql = await freshDatabase("add_index");
  await sql(
    "create table t (id int primary key, k int, v varchar(400) collate utf8mb4_general_ci)",
  );
  await sql(`insert into t ${numbers(1000)} select n, n % 10, lpad(n, 300, 'x') from c`);
  await sql("insert into t select id + 1000, k, id from t");
  await sql("split table t by (500), (1500)");
  const writer = await session("add_index");
  const job = { isDone: false };
  const update = async (): Promise<void> => {
    for (let id = 1; !job.isDone; id++) {
      await writer(`update t set k = k + 10, v = concat('u', id) where id = ${id}`);
      await writer("do sleep(0.1)");
    }
  };
  const alter = sql("alter table t add index k (k), add unique v (v)");
  await Promise.all([alter.finally(() => (job.isDone = true)), update()]);
  assert.match(await textOf(sql, "admin show ddl jobs 1"), "ingest");
  await sql("admin check table t");
  assert.is(await textOf(sql, "select count(*) from t force index (k) where k % 10 = 3"), "200");
  assert.is(await textOf(sql, "select id from t where v = '1000'"), "2000");
});

test("ADD UNIQUE INDEX finds duplicates within an ingestion and across ingestions", async () => {
  const sql = await freshDatabase("duplicates");
  // TiDB ingests each partition on its own, so only DuplicateDetect can find the second `b`.
  await sql(
    "create table t (id int primary key, a int, b int) partition by hash (id) partitions 2",
  );
  await sql("insert into t values (1, 5, 7), (2, 6, 7), (3, 5, 8)");
  assert.match(await errorOf(sql("alter table t add unique a (a) global")), "Duplicate entry '5'");
  assert.match(await errorOf(sql("alter table t add unique b (b) global")), "Duplicate entry '7'");
  await sql("delete from t where id = 1");
  await sql("alter table t add unique b (b) global");
  await sql("admin check table t");
  assert.is(await textOf(sql, "select id from t where b = 7"), "2");
});

test("tables and partitions are truncated, reorganized, exchanged and dropped", async () => {
  const sql = await freshDatabase("parts");
  const below = (n: number): string => `partition p${n} values less than (${n})`;
  const columns = "(id int primary key, k int, key (k))";
  await sql(`create table t ${columns} partition by range (id) (${[3, 5, 9].map(below).join()})`);
  await sql(`create table u ${columns}`);
  await sql(`insert into t ${numbers(8)} select n, n from c`);
  for (const [statement, ids] of [
    ["alter table t truncate partition p3", "3;4;5;6;7;8"],
    [`alter table t reorganize partition p9 into (${below(7)}, ${below(9)})`, "3;4;5;6;7;8"],
    ["alter table t exchange partition p7 with table u", "3;4;7;8"],
    ["alter table t drop partition p5", "7;8"],
    ["truncate table t", ""],
  ] as const) {
    await sql(statement);
    assert.is(await textOf(sql, "select id from t order by k"), ids, statement);
  }
  await sql("rename table u to v");
  assert.is(await textOf(sql, "select id from v"), "5;6");
  await sql("drop database parts");
});

test("placement policies, attributes and affinity reach the placement driver", async () => {
  const sql = await freshDatabase("policies");
  const { endpoints } = (await sharedDeployment()).cluster;
  const pd = (path: string, body?: string): Promise<Response> =>
    fetch(
      `http://${endpoints}/pd/api/v1/${path}`,
      body === undefined ? {} : { method: "POST", body },
    );
  const store = await textOf(sql, "select store_id from information_schema.tikv_store_status");
  assert.ok((await pd(`store/${store}/label`, '{"disk": "ssd"}')).ok);
  assert.is(await textOf(sql, "show placement labels"), 'disk,["ssd"]');
  await sql(`create placement policy fast constraints = '{"+disk=ssd": 1}'`);
  await sql("create table t (id int) placement policy fast affinity = 'table'");
  assert.match(await (await pd("config/rules")).text(), /TiDB_DDL_\d+.*"ssd"/);
  const state = (): Promise<string> => textOf(sql, "show placement for table t");
  await eventually("the rule is satisfied", async () => (await state()).endsWith("SCHEDULED"));
  await sql(`alter placement policy fast constraints = '{"+disk=ssd": 2}'`);
  assert.match(await state(), "PENDING");
  await sql("alter table t placement policy default");
  assert.not.match(await (await pd("config/rules")).text(), "TiDB_DDL");

  assert.match(await textOf(sql, "show affinity"), /policies,t,.*Pending,1,0/);
  await sql("alter table t affinity = 'none'");
  await sql("alter table t attributes 'merge_option=deny'");
  const attributes = await textOf(sql, "select id, attributes from information_schema.attributes");
  assert.is(attributes, 'schema/policies/t,"merge_option=deny"');
});

test("the TIKV and CLUSTER tables describe the cluster", async () => {
  const sql = await freshDatabase("tables");
  await sql("create table t (id int primary key)");
  await sql("split table t by (10), (20)");
  await sql("use information_schema");
  const leaders = `select count(*), min(store_state_name)
    from tikv_region_status join tikv_region_peers using (region_id)
    join tikv_store_status using (store_id) where db_name = 'tables' and is_leader`;
  await eventually("three regions", async () => (await textOf(sql, leaders)) === "3,Up");
  const stats = "select region_count from table_storage_stats where table_schema = 'tables'";
  assert.is(await textOf(sql, stats), "3");
  assert.is(await textOf(sql, "select type from cluster_info order by 1"), "pd;tidb;tikv");
  await sql("set config pd `schedule.leader-schedule-limit` = 7");
  const config = `select type, value from cluster_config
    where \`key\` in ('schedule.leader-schedule-limit', 'coprocessor.region-split-size') order by 1`;
  assert.is(await textOf(sql, config), "pd,7;tikv,256MiB");
  assert.is(await textOf(sql, "show warnings"), "");
});

test("foreign key checks share the parent's lock, and its deletion waits for them", async () => {
  const sql = await freshDatabase("shared");
  await sql("create table parent (id int primary key)");
  await sql(
    "create table child (id int primary key, p int, foreign key (p) references parent (id))",
  );
  await sql("insert into parent values (1)");
  const [first, second] = [await session("shared"), await session("shared")];
  for (const [id, child] of [first, second].entries()) {
    await child("set tidb_foreign_key_check_in_shared_lock = on, innodb_lock_wait_timeout = 1");
    await child("set tidb_pessimistic_txn_fair_locking = off");
    await child("begin");
    await child(`insert into child values (${id}, 1)`);
  }
  await sql("begin");
  const deletion = errorOf(sql("delete from parent where id = 1"));
  const holder = await textOf(second, "select @@tidb_current_ts");
  await first("rollback");
  const waits = "select current_holding_trx_id from information_schema.data_lock_waits";
  await eventually("the deletion waits", async () => (await textOf(first, waits)) === holder);
  await second("commit");
  assert.match(await deletion, "a foreign key constraint fails");
  await sql("rollback");
  assert.is(await textOf(sql, "select * from child join parent on p = parent.id"), "1,1,1");
});

test("TiDB's GC frees the disk space of a dropped table", async () => {
  const sql = await freshDatabase("dropped");
  const directory = join((await sharedDeployment()).directory, "store1");
  const tableBytes = (): number =>
    readdirSync(directory)
      .filter((file) => file.startsWith("table-"))
      .reduce(
        (sum, file) =>
          sum + (statSync(join(directory, file), { throwIfNoEntry: false })?.size ?? 0),
        0,
      );
  const before = tableBytes();
  await sql("create table t (v blob)");
  const value = `concat(${Array(32).fill("random_bytes(1024)").join()})`;
  while (tableBytes() < before + (24 << 20))
    await sql(`insert into t ${numbers(128)} select ${value} from c`);
  await sql("drop table t");
  // TiDB would keep the data for 10 minutes, and then look for it every 10 minutes.
  await sql("update mysql.gc_delete_range set ts = 1");
  await waitFor("the ranges are deleted", 600_000, async () => {
    await sql("delete from mysql.tidb where variable_name = 'tikv_gc_last_run_time'");
    return (await textOf(sql, "select count(*) + sleep(2) from mysql.gc_delete_range")) === "0";
  });
  await eventually("the files shrink", () => tableBytes() < before + (8 << 20));
});

test.run();
