/** Upgrades from the oldest and the newest release. */
import { suite } from "../harness.ts";
import { ALL_RELEASES, testUpgrades } from "./rolling-upgrade.ts";

const test = suite("cluster/upgrade");

testUpgrades(test, [ALL_RELEASES[0]!, ALL_RELEASES.at(-1)!]);

test.run();
