/** TPC-C through a rolling upgrade from the last release. */
import { join } from "node:path";
import * as assert from "uvu/assert";
import { withNodes } from "../../bench/cluster/nodes.ts";
import { waitFor } from "../../bench/cluster/processes.ts";
import { startTidb } from "../../bench/cluster/tidb.ts";
import { CURRENT_CLI, LAST_RELEASE, releasedCli } from "../../bench/released.ts";
import { LATEST_LEVEL } from "../../engine/base/features.ts";
import { skip, suite } from "../harness.ts";
import { session, tidbBinary } from "../rig/tidb/fixture.ts";
import {
  checkConditions,
  countOf,
  TPCC_COMPLETED,
  TPCC_FAILED,
  tpccOrSkip,
} from "../rig/tidb/tpcc.ts";

const test = suite("tidb/upgrade");

const PATIENCE_MS = 300_000;

test("TPC-C stays consistent while a cluster of the last release is upgraded node by node", async () => {
  const [binary, tpcc] = [tidbBinary(), tpccOrSkip()];
  const released = releasedCli(LAST_RELEASE) ?? skip("the history lacks the last release");
  await withNodes(async (nodes) => {
    const pd = await nodes.member("pd");
    const stores = await Promise.all(["s1", "s2", "s3"].map((name) => nodes.store(name, [pd])));
    await Promise.all(nodes.all.map((node) => node.launch(released)));
    const directory = join(nodes.directory, "tidb");
    const tidb = await startTidb({ binary, directory, endpoints: pd.address });
    try {
      const sql = await session("test", tidb);
      const orders = async (): Promise<number> =>
        Number((await sql("select sum(d_next_o_id) + sleep(0.5) from district"))[0]![0]);
      const awaitOrders = async (): Promise<void> => {
        const before = await orders();
        await waitFor("new orders", PATIENCE_MS, async () => (await orders()) > before + 20);
      };
      await tpcc(tidb.port, "prepare --no-check -T 2");
      const upgrade = { isDone: false };
      const rollOut = async (): Promise<void> => {
        for (const node of [stores[0]!, pd, ...stores.slice(1)]) {
          await awaitOrders();
          await node.stop();
          await node.launch(CURRENT_CLI);
        }
        await waitFor("the level", PATIENCE_MS, async () => (await pd.level()) === LATEST_LEVEL);
        await awaitOrders();
      };
      const work = async (): Promise<string> => {
        let output = "";
        while (!upgrade.isDone)
          output += await tpcc(tidb.port, "run -T 8 --count 400 --ignore-error");
        return output;
      };
      const [output] = await Promise.all([
        work(),
        rollOut().finally(() => (upgrade.isDone = true)),
      ]);
      const [completed, failed] = [countOf(output, TPCC_COMPLETED), countOf(output, TPCC_FAILED)];
      console.log(`TPC-C: ${completed} transactions completed, ${failed} failed`);
      assert.ok(failed <= 0.02 * completed, output);
      await checkConditions(tpcc, tidb.port);
      for (const table of ["customer", "orders", "new_order", "order_line", "stock"])
        await sql(`admin check table ${table}`);
    } finally {
      await tidb.stop();
    }
  });
});

test.run();
