/** Upgrades from the last release. */
import { LAST_RELEASE } from "../../bench/released.ts";
import { suite } from "../harness.ts";
import { upgradeNodeByNode } from "../rig/cluster/rolling-upgrade.ts";

const test = suite("cluster/upgrade");

test("nodes of the last release upgrade and roll back until the level rises", () =>
  upgradeNodeByNode(LAST_RELEASE));

test.run();
