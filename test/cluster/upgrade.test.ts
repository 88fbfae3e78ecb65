/** A cluster of the released build is upgraded node by node under a bank load. */
import * as assert from "uvu/assert";
import { CURRENT_CLI, releasedCli } from "../../bench/released.ts";
import { BASE_LEVEL, LATEST_LEVEL } from "../../engine/base/features.ts";
import { skip, suite } from "../harness.ts";
import { withBank } from "../upgrade/bank.ts";
import { type Node, until, withNodes } from "../upgrade/nodes.ts";

const test = suite("cluster/upgrade");

async function isReplicated(member: Node): Promise<boolean> {
  const { regions = [] } = await member.api<{
    regions?: { peers: { role?: number; role_name?: string }[] }[];
  }>("regions");
  return (
    regions[0]?.peers.filter(({ role = 0, role_name: name }) => role === 0 && name !== "Learner")
      .length === 3
  );
}

test("nodes upgrade and roll back until the level rises; then the old build is refused", async () => {
  const released =
    releasedCli() ?? skip("the history lacks the release, and RUTILE_RELEASED is not set");
  await withNodes(async (nodes) => {
    const members = await nodes.founders(["pd1", "pd2", "pd3"]);
    const stores = await Promise.all(["s1", "s2", "s3"].map((name) => nodes.store(name, members)));
    const [pd1, pd2, pd3] = members as [Node, Node, Node];
    const [s1, s2, s3] = stores as [Node, Node, Node];
    await Promise.all(nodes.all.map((node) => node.start(released)));
    await until("the region has three voters", () => isReplicated(pd1));
    await withBank(
      members.map(({ address }) => address),
      async (audit) => {
        const restart = async (node: Node, cli: string): Promise<void> => {
          await node.stop(cli === released ? "SIGKILL" : "SIGTERM");
          await node.start(cli);
          await audit();
          for (const { name, running, log } of nodes.all) {
            assert.ok(running, name);
            assert.not.match(log, /malformed|transport has version/);
          }
        };
        await audit();
        for (const node of [s1, pd1, pd2, s2, s3]) await restart(node, CURRENT_CLI);
        await until("a new member leads", async () => {
          if ((await pd1.api<{ name?: string }>("leader")).name === "pd3")
            await restart(pd3, released);
          return ["pd1", "pd2"].includes((await pd1.api<{ name?: string }>("leader")).name ?? "");
        });
        assert.is(await pd1.level(), BASE_LEVEL, "an old member holds the level back");
        for (const node of [s1, pd1]) await restart(node, released);
        for (const node of [pd1, pd3]) await restart(node, CURRENT_CLI);
        assert.is(await pd1.level(), BASE_LEVEL, "an old store holds the level back");
        await restart(s1, CURRENT_CLI);
        await until("all nodes know the level", () =>
          nodes.all.every(({ log }) => log.includes("the feature level has risen")),
        );
        assert.is(await pd1.level(), LATEST_LEVEL);
        for (const node of [s2, pd2]) {
          await node.stop();
          await node.start(released);
          assert.match(node.log, "version 3 of the log format is unknown");
          await restart(node, CURRENT_CLI);
        }
        const late = await nodes.store("s4", members);
        await late.start(released);
        await until("the old store exits", () => !late.running);
        assert.match(late.log, "this store supports only level 1");
      },
    );
  });
});

test.run();
