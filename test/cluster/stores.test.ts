import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { freePortRange } from "../../bench/cluster/ports.ts";
import { answersOk, waitFor } from "../../bench/cluster/processes.ts";
import { startCluster } from "../../bench/cluster/rutile.ts";
import { splitBatch } from "../../bench/cluster/split.ts";
import { awaitBalance, regionsOf } from "../../bench/cluster/store-regions.ts";
import { Key } from "../../engine/base/bytes.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import { connectRaw } from "../../client/index.ts";
import { suite } from "../harness.ts";

const test = suite("cluster: tikv-server --stores");
const CLI = fileURLToPath(new URL("../../cli/main.js", import.meta.url));
const TIMEOUT = { timeoutMs: 90_000 };

interface NodeStatus {
  readonly regions: number;
  readonly stores: readonly {
    state: string;
    pid: number;
    restarts: number;
    last_exit: string | null;
  }[];
}

const until = (what: string, probe: () => Promise<boolean>): Promise<void> =>
  waitFor(what, TIMEOUT.timeoutMs, probe);

function isAlive(pid: number): boolean {
  const { stdout } = spawnSync("ps", ["-o", "stat=", "-p", String(pid)], { encoding: "utf8" });
  return /^\s*[^Z\s]/.test(stdout);
}

test("a store becomes a node of two, whose supervisor restarts, reports and stops them", async () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-stores-"));
  const cluster = await startCluster({
    directory,
    pds: 1,
    stores: 1,
    storesPerNode: 2,
    startsAlone: true,
    // PD moves nothing to a store whose disk other files have nearly filled.
    storeConfig: 'raftstore.capacity = "10GB"',
  });
  const [node] = cluster.stores as [(typeof cluster.stores)[number]];
  const connection = connectRaw([cluster.endpoints]);
  const urlOf = (path: string): string => node.statusUrl.replace("/status", path);
  const status = async (): Promise<NodeStatus> =>
    (await fetch(node.statusUrl)).json() as Promise<NodeStatus>;
  const readAll = async (): Promise<void> => {
    for (const key of ["a", "z"])
      assert.is(new TextDecoder().decode(await connection.client.get(key, TIMEOUT)), key);
  };
  try {
    for (const key of ["a", "z"]) await connection.client.put(key, key, TIMEOUT);
    await splitBatch(cluster, [encodeKey(Key("m"))]);
    await node.stop();
    await node.start();
    await awaitBalance(cluster, 2, 2);
    assert.equal(
      (await regionsOf(cluster)).map(({ peers }) => peers.length),
      [1, 1],
    );
    await readAll();

    process.kill((await status()).stores[1]!.pid, "SIGKILL");
    await until("the store is restarted", async () => (await status()).stores[1]!.restarts === 1);
    await until("the node is ready", () => answersOk(urlOf("/ready")));
    await readAll();
    const { stores } = await status();
    assert.equal(
      stores.map(({ last_exit: exit }) => exit),
      [null, "was killed by SIGKILL"],
    );
    const metrics = await (await fetch(urlOf("/metrics?labels=tikv"))).text();
    assert.match(metrics, 'tikv_node_store_restarts_total{store_index="1"} 1\n');
    assert.match(metrics, 'tikv_grpc_msg_duration_seconds_count{store_index="1",type="raw_get"}');
    assert.match(metrics, 'tikv_raftstore_region_count{store_index="0",type="leader"} 1\n');

    await node.kill();
    await until("the stores end", () => Promise.resolve(!stores.some(({ pid }) => isAlive(pid))));
    await node.start();
    await readAll();
    const restarted = (await status()).stores;
    await node.stop();
    assert.not.ok(restarted.some(({ pid }) => isAlive(pid)));
    const alone = spawnSync(
      process.execPath,
      [CLI, "tikv-server", "--data-dir", join(directory, node.name)],
      { encoding: "utf8" },
    );
    assert.is(alone.status, 2);
    assert.match(alone.stderr, "pass --stores 2");
  } finally {
    connection.close();
    await cluster.stop();
    rmSync(directory, { recursive: true });
  }
});

test("a node fails if none of its stores can start", async () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-stores-"));
  const port = await freePortRange(3);
  writeFileSync(join(directory, "file"), "");
  const args = [
    "--stores=1",
    `--data-dir=${join(directory, "file", "data")}`,
    `--addr=127.0.0.1:${port}`,
    `--status-addr=127.0.0.1:${port + 1}`,
    `--pd=127.0.0.1:${port}`,
  ];
  const { status, stderr } = spawnSync(process.execPath, [CLI, "tikv-server", ...args], {
    encoding: "utf8",
    timeout: TIMEOUT.timeoutMs,
  });
  rmSync(directory, { recursive: true });
  assert.is(status, 1);
  assert.match(stderr, /store_index=0.*ENOTDIR.*no store could start/s);
});

test.run();
