import * as assert from "uvu/assert";
import { suite } from "../harness.ts";
import { freshDatabase } from "../rig/tidb/fixture.ts";

const test = suite("tidb/resource groups");

test("a group is created, used, altered and dropped", async () => {
  const sql = await freshDatabase("resource_groups");
  const rate = (): Promise<unknown> =>
    sql("select ru_per_sec from information_schema.resource_groups where name = 'limited'");
  await sql("create table t (a int primary key)");
  await sql("insert into t values (0)");
  await sql("create resource group limited ru_per_sec = 500");
  await sql("set resource group limited");
  for (let i = 0; i < 20; i++) await sql("update t set a = a + 1");
  assert.equal(await sql("select a from t"), [["20"]]);
  await sql("set resource group default");
  await sql("alter resource group limited ru_per_sec = 700");
  assert.equal(await rate(), [["700"]]);
  await sql("drop resource group limited");
  assert.equal(await rate(), []);
});

test.run();
