/** DDL on three stores and three PD members with default settings, while leaders are killed. */
import * as assert from "uvu/assert";
import { waitFor } from "../../bench/cluster/processes.ts";
import type { Node } from "../../bench/cluster/rutile.ts";
import { load } from "../rig/tidb/table.ts";
import { regionOf } from "../../bench/cluster/region.ts";
import { type Key, keyFromBytes, keyToBytes } from "../../engine/base/bytes.ts";
import { orderedInt } from "../../engine/coprocessor/codec/table-keys.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import { connectTxn } from "../../client/index.ts";
import { suite } from "../harness.ts";
import { deploy, type Deployment, session, type Session } from "../rig/tidb/fixture.ts";

const test = suite("tidb/failover");

const ROWS = 200_000;
const PATIENCE_MS = 600_000;

/** Waits until the first batch of the table's first index has been ingested. */
async function firstIndexKey({ cluster }: Deployment, tableId: number): Promise<Key> {
  const prefix = keyToBytes(`t${orderedInt(tableId)}_i${orderedInt(1)}` as Key);
  const { client, close } = connectTxn(cluster.endpoints.split(","));
  let found: Key | undefined;
  await waitFor("ingestion begins", PATIENCE_MS, async () => {
    for await (const { key } of (await client.snapshot()).scan({ prefix, limit: 1 }))
      found = keyFromBytes(key);
    return found !== undefined;
  }).finally(close);
  return found!;
}

async function pdLeader({ cluster }: Deployment): Promise<Node> {
  let found: Node | undefined;
  await waitFor("PD has a leader", PATIENCE_MS, async () => {
    const response = await fetch(`http://${cluster.pds[0]!.address}/pd/api/v1/leader`);
    const leader = (await response.json()) as { name: string };
    found = cluster.pds.find(({ name }) => name === leader.name);
    return found !== undefined;
  });
  return found!;
}

/** Sets `k` of one row after another to -1. Returns the ids of the acknowledged updates. */
async function updateWhile(sql: Session, goesOn: () => boolean): Promise<readonly string[]> {
  const acknowledged: string[] = [];
  for (let id = 0; goesOn(); id = (id + 7919) % ROWS) {
    await sql(`update t set k = -1 where id = ${id}`).then(
      () => acknowledged.push(String(id)),
      (error: unknown) => console.log(`update of row ${id}: ${String(error)}`),
    );
    await sql("do sleep(0.2)");
  }
  return acknowledged;
}

test("ADD INDEX completes when the ingesting store and PD's leader are killed", async () => {
  const deployment = await deploy({ stores: 3, pds: 3 });
  const sql = await session("test", deployment.tidb);
  const writer = await session("test", deployment.tidb);
  await load(sql.connection, ROWS);
  const [tableId] = (
    await sql("select tidb_table_id from information_schema.tables where table_name = 't'")
  ).flat();
  const job = { isDone: false };
  const killLeaders = async (): Promise<void> => {
    const key = await firstIndexKey(deployment, Number(tableId));
    const pd = await pdLeader(deployment);
    const region = await regionOf(pd.address, encodeKey(key));
    const store = deployment.cluster.storeAt(region!.leader!);
    await store.kill();
    await pd.kill();
    assert.not(job.isDone, "the kills interrupt the job");
    // TiDB repeats an ingestion on the same store until that store answers.
    await store.start();
  };
  const [acknowledged] = await Promise.all([
    updateWhile(writer, () => !job.isDone),
    sql("alter table t add index k (k, g)").finally(() => (job.isDone = true)),
    killLeaders(),
  ]);
  console.log(`${acknowledged.length} rows were updated during the job`);

  assert.match((await sql("admin show ddl jobs 1")).join(), "ingest");
  await sql("admin check table t");
  const totals = (index: string): Promise<unknown> =>
    sql(`select count(*), sum(k * g + id) from t use index (${index})`);
  assert.equal(await totals("k"), await totals(""));
  assert.equal(await sql("select count(*) from t use index (k)"), [[String(ROWS)]]);
  const updated = new Set((await sql("select id from t use index (k) where k = -1")).flat());
  assert.ok(acknowledged.length > 0);
  assert.equal(
    acknowledged.filter((id) => !updated.has(id)),
    [],
  );
  await deployment.stop();
});

test.run();
