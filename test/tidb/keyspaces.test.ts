/** TiDB on a cluster with API version 2. */
import * as assert from "uvu/assert";
import { suite } from "../harness.ts";
import { deploy, session } from "../rig/tidb/fixture.ts";

const test = suite("tidb/keyspaces");

test("queries, an index and ANALYZE work without a keyspace", async () => {
  const deployment = await deploy({ stores: 1, storeConfig: "storage.api-version = 2" });
  const sql = await session("test", deployment.tidb);
  const column = async (query: string): Promise<string> =>
    (await sql(query)).map((row) => row[0]).join();
  const ids = Array.from({ length: 2000 }, (_, i) => i);
  await sql("create table t (id int primary key, a int, b int)");
  await sql(`insert into t values ${ids.map((id) => `(${id}, ${id % 10}, 1)`).join()}`);
  await sql("split table t by (1500)");
  await sql("alter table t add index a (a)");
  await sql("analyze table t");
  await sql("admin check table t");
  assert.is(await column("select id from t order by id"), ids.join());
  assert.is(await column("select id from t order by id desc"), ids.toReversed().join());
  assert.is(
    await column("select /*+ index_lookup_pushdown(t, a) */ sum(b) from t where a = 3"),
    "200",
  );
  await deployment.stop();
});

test.run();
