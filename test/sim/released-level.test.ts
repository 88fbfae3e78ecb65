/** At feature levels 2 to 4, this build writes and sends only what their releases read. */
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { SCENARIOS } from "../../scenarios/index.ts";
import { runSeed } from "../../sim/run.ts";
import { suite } from "../harness.ts";
import { QUICK } from "./running.ts";

const test = suite("sim/released level");

/** Together they use the features of each level, which the upgrade scenarios mostly do not. */
const NAMES: Readonly<Record<number, readonly string[]>> = {
  2: [
    "administration",
    "etcd-watches",
    "full-disks",
    "joining-members",
    "keyspaces",
    "lost-placement",
    "merges",
    "unsafe-recovery",
  ],
  3: ["administration", "change-feed", "old-copies", "permissions", "table-ingestion"],
  4: ["change-feed", "lease-support", "unsafe-recovery"],
};

for (const featureLevel of [2, 3, 4]) {
  for (const name of NAMES[featureLevel]!) {
    test(`${name} keeps to the formats of level ${featureLevel}`, async () => {
      const scenario = SCENARIOS.find((one) => one.name === name)!;
      const schedule = { ...QUICK.schedule, settings: { featureLevel } };
      const { violation, checks } = await runSeed(scenario, "1", drain, { ...QUICK, schedule });
      assert.is(violation?.text, undefined);
      assert.ok((checks.get("feature level") ?? 0) > 1000);
    });
  }
}

test.run();
