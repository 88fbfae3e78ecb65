import * as assert from "uvu/assert";
import { suite } from "../harness.ts";
import { freshDatabase } from "./fixture.ts";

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

test.run();
