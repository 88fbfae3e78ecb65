/** A cluster of each release is upgraded node by node under a bank load. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import * as assert from "uvu/assert";
import { CURRENT_CLI, type Release, releasedCli, RELEASES } from "../../bench/released.ts";
import { LATEST_LEVEL } from "../../engine/base/features.ts";
import { OLD_BACKUP } from "../../engine/mvcc/expiry.ts";
import { connectTxn } from "../../runtime/client/index.ts";
import { addPlacement } from "../backup/placement.ts";
import { skip, suite } from "../harness.ts";
import { withBank } from "../upgrade/bank.ts";
import { type Node, withNodes } from "../../bench/cluster/nodes.ts";
import { ctlWith } from "../runtime/ctl-command.ts";
import { eventually } from "../runtime/eventually.ts";

const test = suite("cluster/upgrade");

const run = promisify(execFile);
const RISEN = new RegExp(`the feature level has risen.*level\\W+${LATEST_LEVEL}`);

async function isReplicated(member: Node): Promise<boolean> {
  const { regions = [] } = await member.api<{
    regions?: { peers: { role?: number; role_name?: string }[] }[];
  }>("regions");
  return (
    regions[0]?.peers.filter(({ role = 0, role_name: name }) => role === 0 && name !== "Learner")
      .length === 3
  );
}

const cliOf = (release: Release): string =>
  releasedCli(release) ??
  skip(`the history lacks release ${release}, and ${RELEASES[release].variable} is not set`);

async function upgradeFrom(release: Release): Promise<void> {
  const released = cliOf(release);
  const { level } = RELEASES[release];
  await withNodes(async (nodes) => {
    const members = await nodes.founders(["pd1", "pd2", "pd3"]);
    const stores = await Promise.all(["s1", "s2", "s3"].map((name) => nodes.store(name, members)));
    const [pd1, pd2, pd3] = members as [Node, Node, Node];
    const [s1, s2, s3] = stores as [Node, Node, Node];
    await Promise.all(nodes.all.map((node) => node.launch(released)));
    await eventually("the region has three voters", () => isReplicated(pd1));
    await eventually(
      "the cluster has the level of the release",
      async () => ((await pd1.level()) ?? 1) === level,
    );
    await withBank(
      members.map(({ address }) => address),
      async (audit) => {
        // A store and a member may restart together: both groups keep a quorum.
        const restart = async (cli: string, ...some: Node[]): Promise<void> => {
          await Promise.all(some.map((node) => (cli === released ? node.kill() : node.stop())));
          await Promise.all(some.map((node) => node.launch(cli)));
          await audit();
          for (const { name, running, log } of nodes.all) {
            assert.ok(running, name);
            assert.not.match(log, /malformed|transport has version/);
          }
        };
        await audit();
        const ctl = ctlWith(`--pd=${pd1.address}`);
        if (level >= 3) {
          await ctl.says(
            `may-stop ${s1.address} pd1 --wait 1m`,
            /^0 .*yes: store \d+, member pd1/s,
          );
          await ctl.says(`store remove ${s1.address}`, /^4 .*add a store first/);
          await ctl.says(
            "feature-level --wait 1ms",
            new RegExp(`^1 .*feature level ${level};`, "s"),
          );
        }
        for (const some of [[s1], [pd1, s2], [pd2, s3]]) await restart(CURRENT_CLI, ...some);
        await eventually("a new member leads", async () => {
          if ((await pd1.api<{ name?: string }>("leader")).name === "pd3")
            await restart(released, pd3);
          return ["pd1", "pd2"].includes((await pd1.api<{ name?: string }>("leader")).name ?? "");
        });
        assert.is(await pd1.level(), level, "an old member holds the level back");
        await restart(released, s1, pd1);
        for (const node of [pd1, pd3]) await restart(CURRENT_CLI, node);
        assert.is(await pd1.level(), level, "an old store holds the level back");
        await restart(CURRENT_CLI, s1);
        await eventually("all nodes know the level", () =>
          nodes.all.every(({ output }) => RISEN.test(output)),
        );
        assert.is(await pd1.level(), LATEST_LEVEL);
        for (const node of [s2, pd2]) {
          await node.stop();
          await node.launch(released);
          assert.match(node.output, `version ${LATEST_LEVEL + 1} of the log format is unknown`);
        }
        await restart(CURRENT_CLI, s2, pd2);
        const late = await nodes.store("s4", members);
        await late.launch(released);
        await eventually("the old store exits", () => !late.running);
        assert.match(late.output, `this store supports only level ${level}`);
      },
    );
  });
}

for (const release of Object.keys(RELEASES) as Release[]) {
  test(`nodes of ${release} upgrade and roll back until the level rises; then it is refused`, () =>
    upgradeFrom(release));
}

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
