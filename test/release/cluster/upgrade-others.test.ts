/** Upgrades from releases between the oldest and the newest, and their backup commands. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import * as assert from "uvu/assert";
import { CURRENT_CLI } from "../../../bench/released.ts";
import { OLD_BACKUP } from "../../../engine/mvcc/expiry.ts";
import { connectTxn } from "../../../client/index.ts";
import { addPlacement } from "../../rig/backup/placement.ts";
import { suite } from "../../harness.ts";
import { withNodes } from "../../../bench/cluster/nodes.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import { cliOf, upgradeNodeByNode } from "../../rig/cluster/rolling-upgrade.ts";
import { upgradeStopped } from "../../rig/cluster/stopped-upgrade.ts";

const test = suite("cluster/upgrade-others");

const run = promisify(execFile);

for (const release of ["0.8.0", "0.10.0"] as const) {
  test(`one upgraded node of ${release} waits and goes back, and all upgrade after a kill`, () =>
    upgradeStopped(release));
}

test("nodes of 0.11.0 upgrade and roll back until the level rises", () =>
  upgradeNodeByNode("0.11.0"));

test("this build backs up a cluster of 0.2.0, and 0.2.0 restores that backup", async () => {
  const released = cliOf("0.2.0");
  await withNodes(async (nodes) => {
    const member = await nodes.member("pd");
    await nodes.store("store", [member]);
    await Promise.all(nodes.all.map((node) => node.launch(released)));
    const { client, close } = connectTxn(member.address);
    await client.transaction((t) => t.put("row", "1")).finally(close);
    await addPlacement(member.address);
    const common = [join(nodes.directory, "backup"), "--verify", "--pd", member.address];
    const saved = await run(process.execPath, [CURRENT_CLI, "backup", ...common]);
    assert.match(saved.stdout, "1 resource group, 2 placement rules, 1 region label rule");
    const restored = await run(process.execPath, [
      released,
      "restore",
      ...common,
      "--add-prefix=z",
    ]);
    assert.match(restored.stdout, /restored 1 key .*verified/);
  });
});

test("with values that expire, the backups of 0.3.0 fail and those of 0.4.0 keep the expiry", () =>
  withNodes(async (nodes) => {
    const [old, aware] = [cliOf("0.3.0"), cliOf("0.4.0")];
    const member = await nodes.member("pd");
    await nodes.store("store", [member]);
    await Promise.all(nodes.all.map((node) => node.launch()));
    const command = (cli: string, verb: string, name: string, ...flags: string[]) => {
      const args = [verb, join(nodes.directory, name), "--pd", member.address, ...flags];
      const running = run(process.execPath, [cli, ...args]);
      const job = { child: running.child, output: "" };
      running.child.stdout?.on("data", (data) => (job.output += data));
      const failure = running.then(
        () => "none",
        (error: Error) => error.message,
      );
      return Object.assign(job, { failure });
    };
    const { client, close } = connectTxn(member.address);
    const flags = ["--follow", "--flush-interval=1s", "--json", "--prefix=k"];
    const oldLog = command(old, "backup", "old-log", ...flags);
    const log = command(aware, "backup", "log", ...flags);
    const logEnd = ({ output }: typeof log): bigint =>
      BigInt([...output.matchAll(/"timestamp":"(\d+)".*"gaps":0/g)].at(-1)?.[1] ?? 0);
    try {
      await client.put("k1", "lasting");
      assert.is(await command(old, "backup", "base").failure, "none");
      await eventually("both logs have begun", () => logEnd(oldLog) > 0n && logEnd(log) > 0n);
      await client.put("k2", "expiring", { expireInMs: 3_600_000 });
      const { commitTs, expiresAtMs } = (await client.getWithCommitTs("k2"))!;
      assert.match(await oldLog.failure, OLD_BACKUP);
      assert.ok(logEnd(oldLog) < commitTs);
      await eventually("the log has caught up", () => logEnd(log) > commitTs);
      log.child.kill();
      assert.is(await log.failure, "none");

      for (const node of nodes.all) await node.stop();
      await Promise.all(nodes.all.map((node) => node.launch()));
      const base = `--base=${join(nodes.directory, "base")}`;
      assert.match(await command(old, "backup", "old-full").failure, OLD_BACKUP);
      assert.match(await command(old, "backup", "old-incremental", base).failure, OLD_BACKUP);
      assert.match(await command(old, "backup", "old-log", ...flags).failure, OLD_BACKUP);
      assert.is(await command(aware, "backup", "incremental", base).failure, "none");
      for (const [name = "", ...more] of [["incremental"], ["log", "--at=latest"]]) {
        const restore = command(CURRENT_CLI, "restore", name, `--add-prefix=${name}/`, ...more);
        assert.is(await restore.failure, "none");
        assert.is((await client.getWithCommitTs(`${name}/k2`))?.expiresAtMs, expiresAtMs);
      }
    } finally {
      for (const { child } of [oldLog, log]) child.kill("SIGKILL");
      close();
    }
  }));

test.run();
