import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { regionOf } from "../../bench/cluster/region.ts";
import { startCluster } from "../../bench/cluster/rutile.ts";
import { EMPTY_KEY } from "../../engine/base/bytes.ts";
import { connectTxn } from "../../client/index.ts";
import { suite } from "../harness.ts";

const test = suite("cluster: clean stop");

test("a pessimistic lock survives SIGTERM of its leader", async () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-stop-"));
  const cluster = await startCluster({ directory, pds: 1, stores: 3 });
  const connection = connectTxn([cluster.endpoints]);
  const { client } = connection;
  try {
    const holder = await client.begin({ pessimistic: true, lockTtlMs: 120_000 });
    await holder.getForUpdate("balance");
    const region = await regionOf(cluster.pds[0]!.address, EMPTY_KEY);
    await cluster.storeAt(region?.leader ?? "").stop();

    const rival = await client.begin({ pessimistic: true });
    // The new leader is reachable, so only the lock can make the next call fail.
    await rival.getForUpdate("other");
    const isBlocked = await rival.getForUpdate("balance", { timeoutMs: 2000 }).then(
      () => false,
      () => true,
    );
    assert.ok(isBlocked, "the lock was lost");
    await holder.put("balance", "101");
    await holder.commit();
  } finally {
    connection.close();
    await cluster.stop();
    rmSync(directory, { recursive: true });
  }
});

test.run();
