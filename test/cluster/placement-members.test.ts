/** The placement driver grows from one member to three and loses its founder, under a bank load. */
import * as assert from "uvu/assert";
import { suite } from "../harness.ts";
import { withBank } from "../rig/upgrade/bank.ts";
import { type Node, withNodes } from "../../bench/cluster/nodes.ts";
import { eventually } from "../rig/runtime/eventually.ts";

const test = suite("cluster/placement members");

const leaderAt = async (member: Node): Promise<string | undefined> =>
  (await member.api<{ name?: string }>("leader")).name;

const transfer = (from: Node, to: Node): Promise<void> =>
  eventually(`${to.name} leads`, async () => {
    await from.api(`leader/transfer/${to.name}`, "POST");
    return (await leaderAt(to)) === to.name;
  });

test("members join, take over, and go on without the founder", () =>
  withNodes(async (nodes) => {
    const pd1 = await nodes.member("pd1");
    const pd2 = await nodes.member("pd2");
    const pd3 = await nodes.member("pd3");
    const store = await nodes.store("store", [pd1]);
    await Promise.all([pd1.launch(), store.launch()]);
    await withBank([pd1.address], async (audit) => {
      await audit();
      assert.is(await pd1.api("leader/resign", "POST"), "no other voter is reachable");
      assert.is(await pd1.api("members/name/pd1", "DELETE"), "no other voter would remain");
      for (const { args } of [pd2, pd3]) args.push(`--join=http://${pd1.address}`);
      await Promise.all([pd2.launch(), pd3.launch()]);
      await transfer(pd1, pd2);
      await transfer(pd1, pd3);
      await audit();

      await pd3.stop();
      assert.match(pd3.output, "lost PD leadership", "a clean stop transfers leadership");
      await pd3.launch();
      await transfer(pd2, pd1);
      await eventually("pd3 is back", async () => (await leaderAt(pd3)) === "pd1");
      // pd3 learns of its leader before the leader has an answer from pd3.
      let answer;
      await eventually("pd1 has heard from pd3", async () => {
        answer = await pd2.api("members/name/pd1", "DELETE");
        return answer !== "no quorum of the other members is reachable";
      });
      assert.is(answer, "removed, pd: pd1");
      await eventually("pd1 reports its removal", () =>
        pd1.output.includes("this member was removed"),
      );
      await audit();

      // The URL given with --join no longer answers.
      await Promise.all([pd1, pd2, pd3].map((node) => node.kill()));
      await Promise.all([pd2.launch(), pd3.launch()]);
      await audit();
      const { members } = await pd3.api<{ members: { name: string }[] }>("members");
      assert.equal(
        members.map(({ name }) => name).sort((a, b) => a.localeCompare(b)),
        ["pd2", "pd3"],
      );
    });
  }));

test.run();
