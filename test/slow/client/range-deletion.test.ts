/** `KvDeleteRange` over more records than one scan and one log entry hold. */
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { backoffOf, send } from "../../../sim/workloads/calls.ts";
import { libraryOf } from "../../../sim/workloads/library.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: range deletion in the store");

const KEYS = Array.from({ length: 60 }, (_, i) => `k${100 + i}`.padEnd(1500, "-") as Key);
const RANGE = { startKey: KEYS[1]!, endKey: KEYS.at(-1)! };

test("no value is left, and a record for each version above the safe point", async () => {
  const simulated = new SimulatedCluster("parts", 1, { readSliceWork: 6000 });
  await simulated.run(async (txn, ports) => {
    const { cluster } = libraryOf(simulated.world, ports);
    const commits: bigint[] = [];
    for (const value of ["old", "v".repeat(300), "new"]) {
      const transaction = await txn.begin();
      for (const key of KEYS) await transaction.put(key, value);
      commits.push((await transaction.commit())!);
      await transaction.settled();
      if (value !== "old") continue;
      const safePoint = await txn.timestamp();
      await cluster.placement.advanceTransactions(backoffOf(cluster), safePoint);
      await cluster.placement.advanceGarbage(backoffOf(cluster), safePoint);
      while (simulated.world.stores[0]!.state!.gc.safePoint < safePoint)
        await ports.clock.sleep(500, undefined);
    }
    assert.is((await send(cluster, RANGE.startKey, "KvDeleteRange", RANGE)).error, "");
    for (const commitTs of commits.slice(1))
      assert.is((await (await txn.snapshot(commitTs)).batchGet(KEYS)).length, 2);
    for (const key of KEYS.slice(1, -1)) {
      const { info } = await send(cluster, key, "MvccGetByKey", { key });
      const records = info!.writes.map(({ type, commitTs }) => [type, commitTs]);
      assert.equal(records, [
        [Op.Lock, commits[2]],
        [Op.Lock, commits[1]],
      ]);
      assert.equal(info!.values, []);
    }
  });
});

test.run();
