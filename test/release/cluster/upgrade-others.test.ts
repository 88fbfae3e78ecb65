/** Upgrades from the oldest release whose nodes may run beside this build. */
import { OLDEST_PEER } from "../../../bench/released.ts";
import { suite } from "../../harness.ts";
import { upgradeNodeByNode } from "../../rig/cluster/rolling-upgrade.ts";

const test = suite("cluster/upgrade-others");

test(`nodes of ${OLDEST_PEER} upgrade and roll back until the level rises`, () =>
  upgradeNodeByNode(OLDEST_PEER));

test.run();
