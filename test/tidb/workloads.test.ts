/**
 * sysbench and TPC-C while a store is killed and another joins. `SYSBENCH` and `GO_TPC` are the
 * paths of the two programs.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import * as assert from "uvu/assert";
import { waitFor } from "../../bench/cluster/processes.ts";
import { skip, suite } from "../harness.ts";
import { deploy, type Deployment, session, type Session } from "./fixture.ts";

const test = suite("tidb/workloads");

const RUN_SECONDS = 90;
const PATIENCE_MS = 600_000;

async function run(file: string, args: string): Promise<string> {
  const { stdout, stderr } = await promisify(execFile)(file, args.split(" "), {
    maxBuffer: 64 << 20,
  });
  return stdout + stderr;
}

const numberOf = async (sql: Session, query: string): Promise<number> =>
  Number((await sql(query))[0]?.[0]);

/** Data are loaded on one store, which is faster. This adds two and waits for all replicas. */
async function replicate({ cluster }: Deployment, sql: Session): Promise<void> {
  await Promise.all(cluster.stores.slice(1, 3).map((store) => store.start()));
  const url = `http://${cluster.endpoints}/pd/api/v1/stores/limit`;
  assert.ok((await fetch(url, { method: "POST", body: '{"rate": 6000}' })).ok);
  const fewest = `select min(voters) + sleep(1) from (
    select sum(not is_learner and status = 'NORMAL') voters
    from information_schema.tikv_region_peers group by region_id) regions`;
  await waitFor("three replicas", PATIENCE_MS, async () => (await numberOf(sql, fewest)) >= 3);
}

/** Waits until both workloads have committed again. */
async function awaitCommits(sql: Session, when: string): Promise<void> {
  const queries = ["select sum(k) from sbtest1", "select sum(d_next_o_id) from district"];
  const before = await Promise.all(queries.map((query) => numberOf(sql, query)));
  await waitFor(`commits ${when}`, RUN_SECONDS * 1000, async () => {
    await sql("do sleep(1)");
    const now = await Promise.all(queries.map((query) => numberOf(sql, query)));
    return now.every((value, i) => value !== before[i]);
  });
}

/** Kills the store that leads TPC-C's districts, and replaces it with the fourth. */
async function replaceLeader({ cluster }: Deployment, sql: Session): Promise<void> {
  const stores = "information_schema.tikv_store_status";
  const spare = cluster.stores[3]!;
  await awaitCommits(sql, "before the kill");
  const leader = (await sql("show table district regions"))[0]![4];
  const address = (await sql(`select address from ${stores} where store_id = ${leader}`)).join();
  await cluster.storeAt(address).kill();
  await spare.start();
  const url = `http://${cluster.endpoints}/pd/api/v1/store/${leader}`;
  await waitFor(
    "PD removes the store",
    PATIENCE_MS,
    async () => (await fetch(url, { method: "DELETE" })).ok,
  );
  await awaitCommits(sql, "after the kill");
  const regions = `select region_count + sleep(1) from ${stores} where address = '${spare.address}'`;
  await waitFor(
    "the new store has regions",
    PATIENCE_MS,
    async () => (await numberOf(sql, regions)) > 0,
  );
}

test("sysbench oltp_read_write and TPC-C stay consistent while a store is replaced", async () => {
  const sysbenchFile = process.env["SYSBENCH"] || skip("SYSBENCH is not set");
  const tpcFile = process.env["GO_TPC"] || skip("GO_TPC is not set");
  // With all processes on one busy machine, elections can take longer than the default second.
  const storeConfig = "[raftstore]\nraft-election-timeout-ticks = 50\nraft-heartbeat-ticks = 10\n";
  const deployment = await deploy({ stores: 1, spareStores: 3, storeConfig });
  const { port } = deployment.tidb;
  const sql = await session("test", deployment.tidb);
  const mysql = `--mysql-host=127.0.0.1 --mysql-port=${port} --mysql-user=root --mysql-db=test`;
  const sysbench = (args: string): Promise<string> =>
    run(sysbenchFile, `oltp_read_write --db-driver=mysql ${mysql} --table-size=10000 ${args}`);
  const tpcc = (args: string): Promise<string> =>
    run(tpcFile, `tpcc -H 127.0.0.1 -P ${port} --warehouses 1 ${args}`);
  await sql("set global tidb_enable_auto_analyze = off");
  await Promise.all([sysbench("prepare"), tpcc("prepare --no-check -T 2")]);
  await replicate(deployment, sql);

  // A transaction may fail when it loses its locks or TiDB its schema lease.
  const outputs = await Promise.all([
    sysbench(`--threads=2 --time=${RUN_SECONDS} --mysql-ignore-errors=1213,8027,1105 run`),
    tpcc(`run -T 3 --time ${RUN_SECONDS}s --ignore-error`),
    replaceLeader(deployment, sql),
  ]);
  const summary = /(transactions|ignored errors): +\d+|^\[Summary\].*Count: \d+|^.*failed.*$/gm;
  console.log(`${outputs[0]}${outputs[1]}`.match(summary)?.join("\n"));

  await sql("admin check table sbtest1");
  assert.is(await numberOf(sql, "select count(*) from sbtest1"), 10_000);
  // go-tpc exits with 0 even if a condition fails.
  const report = await tpcc("check");
  assert.not.match(report, /fail|panic/i, report);
  assert.is(report.match(/at condition/g)?.length, 11);
  await deployment.stop();
});

test.run();
