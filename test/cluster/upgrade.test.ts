/** Upgrades from the oldest and the newest release. */
import { suite } from "../harness.ts";
import { ALL_RELEASES, upgradeNodeByNode } from "../rig/cluster/rolling-upgrade.ts";
import { upgradeStopped } from "../rig/cluster/stopped-upgrade.ts";

const test = suite("cluster/upgrade");

// With one member, only the stores can tell it that the old release still runs.
test("one upgraded node of 0.1.0 waits and goes back, and all upgrade after a kill", () =>
  upgradeStopped("0.1.0", 1));

test("nodes of the last release upgrade and roll back until the level rises", () =>
  upgradeNodeByNode(ALL_RELEASES.at(-1)!));

test.run();
