import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { regionOf } from "../../bench/cluster/region.ts";
import { startCluster } from "../../bench/cluster/rutile.ts";
import { EMPTY_KEY } from "../../engine/base/bytes.ts";
import { connectTxn } from "../../client/index.ts";
import { suite } from "../harness.ts";
import { entries, runSpecification } from "../rig/specification/real-time.ts";

const test = suite("cluster: specification");

test("generated calls end as the manual says while the leader is killed and restarted", async () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-specification-"));
  const cluster = await startCluster({ directory, pds: 1, stores: 3 });
  const connections = [1, 2].map(() => connectTxn([cluster.endpoints]));
  try {
    const clients = connections.map(({ client }) => client);
    const { problems } = await runSpecification(clients, async (history) => {
      await entries(history, 300);
      const region = await regionOf(cluster.pds[0]!.address, EMPTY_KEY);
      const leader = cluster.storeAt(region?.leader ?? "");
      await leader.kill();
      await entries(history, 200);
      await leader.start();
      await entries(history, 200);
    });
    assert.equal(problems, []);
  } finally {
    for (const { close } of connections) close();
    await cluster.stop();
    rmSync(directory, { recursive: true });
  }
});

test.run();
