/** Upgrades a cluster of a release node by node, under a bank load. */
import { readFileSync } from "node:fs";
import semver from "semver";
import * as assert from "uvu/assert";
import { type Node, type Nodes, withNodes } from "../../../bench/cluster/nodes.ts";
import {
  CURRENT_CLI,
  type Release,
  releasedCli,
  RELEASES,
  variableOf,
} from "../../../bench/released.ts";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import { CLIENT_TOO_OLD } from "../../../engine/service/oldest-client.ts";
import { skip } from "../../harness.ts";
import { ctlWith } from "../cli/ctl-command.ts";
import { eventually } from "../runtime/eventually.ts";
import { withBank } from "../upgrade/bank.ts";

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
  skip(`the history lacks release ${release}, and ${variableOf(release)} is not set`);

/** Starts three stores and three members of a release, and waits until they are a cluster. */
async function startRelease(
  nodes: Nodes,
  release: Release,
): Promise<{ members: Node[]; stores: Node[] }> {
  const members = await nodes.founders(["pd1", "pd2", "pd3"]);
  const stores = await Promise.all(["s1", "s2", "s3"].map((name) => nodes.store(name, members)));
  await Promise.all(nodes.all.map((node) => node.launch(cliOf(release))));
  await eventually("the region has three voters", () => isReplicated(members[0]!));
  await eventually(
    "the cluster has the level of the release",
    async () => (await members[0]!.level()) === RELEASES[release].level,
  );
  return { members, stores };
}

export async function upgradeNodeByNode(release: Release): Promise<void> {
  const released = cliOf(release);
  const { level } = RELEASES[release];
  await withNodes(async (nodes) => {
    const { members, stores } = await startRelease(nodes, release);
    const [pd1, pd2, pd3] = members as [Node, Node, Node];
    const [s1, s2, s3] = stores as [Node, Node, Node];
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
            assert.not.match(readFileSync(log, "utf8"), /malformed|transport has version/);
          }
        };
        await audit();
        const ctl = ctlWith(`--pd=${pd1.address}`);

        await ctl.says(`may-stop ${s1.address} pd1 --wait 1m`, /^0 .*yes: store \d+, member pd1/s);
        await ctl.says(`store remove ${s1.address}`, /^4 .*add a store first/);
        const status = level === LATEST_LEVEL ? 0 : 1;
        await ctl.says(
          "feature-level --wait 1ms",
          new RegExp(`^${status} .*feature level ${level}\\b`, "s"),
        );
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
        if (level === LATEST_LEVEL) {
          for (const some of [
            [pd1, s1],
            [pd2, s2],
            [pd3, s3],
          ])
            await restart(released, ...some);
          return;
        }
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
        // A store before 0.13.0 is refused as a client, before it can register.
        if (semver.lt(release, "0.13.0")) {
          await eventually("the old store is refused", () => late.output.includes(CLIENT_TOO_OLD));
          return;
        }
        await eventually("the old store exits", () => !late.running);
        assert.match(late.output, `this store supports only level ${level}`);
      },
    );
  });
}
