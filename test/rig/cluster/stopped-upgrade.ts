/** Upgrades a cluster below the oldest level by stopping all its nodes, under a bank load. */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { type Node, withNodes } from "../../../bench/cluster/nodes.ts";
import { type Release, RELEASES } from "../../../bench/released.ts";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import { eventually } from "../runtime/eventually.ts";
import { withBank } from "../upgrade/bank.ts";
import { cliOf, startRelease } from "./rolling-upgrade.ts";

const BOTH_WAYS = /stop all nodes of the cluster.*node by node to release 0\.13\.0/;

/** A lock is no data: each start replaces it. */
const digestsOf = (directory: string): string[] =>
  readdirSync(directory)
    .filter((file) => !/^lock\.|^space_placeholder/.test(file))
    .map(
      (file) =>
        `${file} ${createHash("sha256")
          .update(readFileSync(join(directory, file)))
          .digest("hex")}`,
    );

async function assertWaits(node: Node, level: number): Promise<void> {
  // It neither listens nor exits, until it is stopped.
  const launched = node.launch();
  await eventually(`${node.name} names both ways`, () => BOTH_WAYS.test(node.output));
  assert.match(node.output, `is at feature level ${level}, and this release needs level 11`);
  assert.ok(node.running);
  await node.stop();
  await launched;
}

export const upgradeStopped = (release: Release, count: 1 | 3 = 3): Promise<void> =>
  withNodes(async (nodes) => {
    const [released, { level }] = [cliOf(release), RELEASES[release]];
    const { members, stores } = await startRelease(nodes, release, count);
    await withBank(
      members.map(({ address }) => address),
      async (audit) => {
        await audit();
        for (const node of [stores[0]!, members[0]!]) {
          await node.kill();
          const before = digestsOf(join(nodes.directory, node.name));
          await assertWaits(node, level);
          assert.equal(digestsOf(join(nodes.directory, node.name)), before);
          await node.launch(released);
          await audit();
        }
        await Promise.all(nodes.all.map((node) => node.kill()));
        await Promise.all(nodes.all.map((node) => node.start()));
        await audit();
        await eventually(
          "the level rises",
          async () => (await members[0]!.level()) === LATEST_LEVEL,
        );
        await stores[0]!.kill();
        await audit();
      },
    );
  });
