/**
 * sysbench and TPC-C while a store is killed and another joins. `SYSBENCH` and `GO_TPC` are the
 * paths of the two programs.
 */
import * as assert from "uvu/assert";
import { waitFor } from "../../bench/cluster/processes.ts";
import { skip, suite } from "../harness.ts";
import { deploy, type Deployment, session, type Session } from "../rig/tidb/fixture.ts";
import {
  checkConditions,
  countOf,
  run,
  TPCC_COMPLETED,
  TPCC_FAILED,
  tpccOrSkip,
} from "../rig/tidb/tpcc.ts";

const test = suite("tidb/workloads");

const SYSBENCH_ROWS = 100_000;
const THREADS = 8;
/** Each workload runs at least this many rounds, and until the store has been replaced. */
const ROUNDS = 3;
const TRANSACTIONS_PER_ROUND = 1000;
const PATIENCE_MS = 600_000;

const numberOf = async (sql: Session, query: string): Promise<number> =>
  Number((await sql(query))[0]?.[0]);

/** Waits until both workloads have committed again. */
async function awaitCommits(sql: Session, when: string): Promise<void> {
  const queries = [
    "select sum(k) from sbtest1 where id < 10000",
    "select sum(d_next_o_id) from district",
  ];
  const before = await Promise.all(queries.map((query) => numberOf(sql, query)));
  await waitFor(`commits ${when}`, PATIENCE_MS, async () => {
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

function checkCounts(name: string, output: string, completed: RegExp, failed: RegExp): void {
  const sum = (pattern: RegExp): number => countOf(output, pattern);
  console.log(`${name}: ${sum(completed)} transactions completed, ${sum(failed)} failed`);
  assert.ok(sum(completed) >= 0.98 * ROUNDS * TRANSACTIONS_PER_ROUND, output);
  assert.ok(sum(failed) <= 0.02 * sum(completed), output);
}

test("sysbench oltp_read_write and TPC-C stay consistent while a store is replaced", async () => {
  const sysbenchFile = process.env["SYSBENCH"] || skip("SYSBENCH is not set");
  const tpcc = tpccOrSkip();
  const deployment = await deploy({ stores: 3, spareStores: 1 });
  const { port } = deployment.tidb;
  const sql = await session("test", deployment.tidb);
  const mysql = `--mysql-host=127.0.0.1 --mysql-port=${port} --mysql-user=root --mysql-db=test`;
  const sysbench = (args: string): Promise<string> =>
    run(
      sysbenchFile,
      `oltp_read_write --db-driver=mysql ${mysql} --table-size=${SYSBENCH_ROWS} ${args}`,
    );
  // TiDB's auto-increment ids have gaps, which the workload's inserts would fill with further rows.
  await Promise.all([sysbench("--auto-inc=off prepare"), tpcc(port, "prepare --no-check -T 2")]);

  const replacement = { isDone: false };
  const repeat = async (round: () => Promise<string>): Promise<string> => {
    let output = "";
    for (let i = 0; i < ROUNDS || !replacement.isDone; i++) output += await round();
    return output;
  };
  // A transaction may fail when it loses its locks or TiDB its schema lease.
  const options = `--threads=${THREADS} --rand-type=uniform --mysql-ignore-errors=1213,8027,1105`;
  const [ofSysbench, ofTpcc] = await Promise.all([
    repeat(() => sysbench(`${options} --time=0 --events=${TRANSACTIONS_PER_ROUND} run`)),
    repeat(() => tpcc(port, `run -T ${THREADS} --count ${TRANSACTIONS_PER_ROUND} --ignore-error`)),
    replaceLeader(deployment, sql).finally(() => (replacement.isDone = true)),
  ]);
  checkCounts("sysbench", ofSysbench, /transactions: +(\d+)/g, /ignored errors: +(\d+)/g);
  checkCounts("TPC-C", ofTpcc, TPCC_COMPLETED, TPCC_FAILED);

  await sql("admin check table sbtest1");
  assert.is(await numberOf(sql, "select count(*) from sbtest1"), SYSBENCH_ROWS);
  await checkConditions(tpcc, port);
  await deployment.stop();
});

test.run();
