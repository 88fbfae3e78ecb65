/** TiDB as an administrator of a secure playground. */
import * as assert from "uvu/assert";
import { connect, query } from "../../bench/cluster/tidb.ts";
import { SecurePlayground } from "../rig/cluster/secure-playground.ts";
import { skip, suite } from "../harness.ts";

const test = suite("tidb/permissions");

/** Behind the two ports of the placement driver and the two of the store. */
const TIDB_PORT_OFFSET = 4;

test("TiDB runs with permissions on, and nothing that it does is refused", async () => {
  const binary = process.env["TIDB_SERVER"] || skip("TIDB_SERVER is not set");
  const playground = new SecurePlayground();
  try {
    await playground.start(["--secure", `--tidb=${binary}`]);
    const connection = await connect({ port: playground.port + TIDB_PORT_OFFSET }, "test");
    for (const statement of [
      "create table t (id int primary key, n int)",
      "insert into t values (1, 10), (2, 20), (3, 30)",
      "split table t by (2)",
      "alter table t add index (n)",
      "update t set n = n + 1 where id > 1",
      "analyze table t",
      "select * from information_schema.tikv_store_status",
      "show config where type = 'tikv' and name = 'security.permissions.mode'",
    ])
      await query(connection, statement);
    const [row] = await query(connection, "select sum(n) from t use index (n)");
    connection.destroy();
    assert.is(Number(row?.[0]), 62);
    const audit = playground.log("pd-audit") + playground.log("store-1-audit");
    assert.match(audit, '["audit: change"] [user=tidb]');
    assert.equal(audit.match(/.*audit: refused.*/g), null);
  } finally {
    await playground.remove();
  }
});

test.run();
