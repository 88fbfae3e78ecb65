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

const RUN_SECONDS = 60;
const PATIENCE_MS = 600_000;

async function run(file: string, args: readonly string[]): Promise<string> {
  const { stdout, stderr } = await promisify(execFile)(file, args, { maxBuffer: 64 << 20 });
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

/**
 * Runs `load`, kills the leader of `table` and replaces it with a fourth store. `progress` is a
 * query whose result the load changes; it must do so before and after the kill.
 */
async function withFailure(
  { cluster }: Deployment,
  sql: Session,
  { table, progress }: { readonly table: string; readonly progress: string },
  load: Promise<string>,
): Promise<string> {
  const advances = async (when: string): Promise<void> => {
    const before = await numberOf(sql, progress);
    await waitFor(`commits ${when}`, RUN_SECONDS * 1000, async () => {
      await sql("do sleep(1)");
      return (await numberOf(sql, progress)) !== before;
    });
  };
  const inject = async (): Promise<void> => {
    await advances("before the kill");
    const leader = (await sql(`show table ${table} regions`))[0]![4];
    const stores = await sql("select store_id, address from information_schema.tikv_store_status");
    await cluster.storeAt(stores.find(([id]) => id === leader)![1]!).kill();
    await cluster.stores[3]!.start();
    const url = `http://${cluster.endpoints}/pd/api/v1/store/${leader}`;
    await waitFor(
      "PD removes the store",
      PATIENCE_MS,
      async () => (await fetch(url, { method: "DELETE" })).ok,
    );
    await advances("after the kill");
  };
  const [output] = await Promise.all([load, inject()]);
  const regions = `select region_count + sleep(1) from information_schema.tikv_store_status
    where address = '${cluster.stores[3]!.address}'`;
  await waitFor(
    "the new store has regions",
    PATIENCE_MS,
    async () => (await numberOf(sql, regions)) > 0,
  );
  return output;
}

test("sysbench oltp_read_write keeps its table and index consistent", async () => {
  const sysbench = process.env["SYSBENCH"] || skip("SYSBENCH is not set");
  const deployment = await deploy({ stores: 1, spareStores: 3 });
  const sql = await session("test", deployment.tidb);
  const args = [
    "oltp_read_write",
    ...["--db-driver=mysql", "--mysql-host=127.0.0.1", `--mysql-port=${deployment.tidb.port}`],
    ...["--mysql-user=root", "--mysql-db=test", "--table-size=10000", "--threads=4"],
  ];
  await run(sysbench, [...args, "prepare"]);
  await replicate(deployment, sql);
  // A transaction fails with 8027 or 1105 if it loses its schema lease or its locks.
  const load = run(sysbench, [
    ...args,
    `--time=${RUN_SECONDS}`,
    "--mysql-ignore-errors=1213,8027,1105",
    "run",
  ]);
  const progress = "select bit_xor(crc32(c)) from sbtest1";
  const output = await withFailure(deployment, sql, { table: "sbtest1", progress }, load);
  console.log(output.match(/(transactions|ignored errors): +\d+/g)?.join("\n"));
  await sql("admin check table sbtest1");
  assert.is(await numberOf(sql, "select count(*) from sbtest1"), 10_000);
  await deployment.stop();
});

test("TPC-C passes its consistency check", async () => {
  const tpc = process.env["GO_TPC"] || skip("GO_TPC is not set");
  const deployment = await deploy({ stores: 1, spareStores: 3 });
  const sql = await session("test", deployment.tidb);
  const args = ["tpcc", "-H", "127.0.0.1", "-P", String(deployment.tidb.port), "--warehouses", "1"];
  await run(tpc, [...args, "prepare", "--no-check", "-T", "2"]);
  await replicate(deployment, sql);
  const load = run(tpc, [...args, "run", "-T", "4", "--time", `${RUN_SECONDS}s`, "--ignore-error"]);
  const progress = "select sum(d_next_o_id) from district";
  const output = await withFailure(deployment, sql, { table: "district", progress }, load);
  console.log(output.match(/^\[Summary\].*Count: \d+|^.*failed.*$/gm)?.join("\n"));
  // It exits with 0 even if a condition fails.
  const report = await run(tpc, [...args, "check"]);
  assert.match(report, "condition 3.3.2.12");
  assert.not.match(report, /fail|panic/i, report);
  await deployment.stop();
});

test.run();
