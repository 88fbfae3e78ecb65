/** At feature level 2, this build writes and sends only what release 0.2.0 reads. */
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { SCENARIOS } from "../../scenarios/index.ts";
import { runSeed } from "../../sim/run.ts";
import { suite } from "../harness.ts";
import { QUICK } from "./running.ts";

const test = suite("sim/released level");

/** Together they use the features of level 2, which the upgrade scenarios mostly do not. */
const NAMES = [
  "administration",
  "etcd-watches",
  "full-disks",
  "joining-members",
  "keyspaces",
  "lost-placement",
  "merges",
  "unsafe-recovery",
];

for (const name of NAMES) {
  test(`${name} keeps to the formats of level 2`, async () => {
    const scenario = SCENARIOS.find((one) => one.name === name)!;
    const schedule = { ...QUICK.schedule, settings: { featureLevel: 2 } };
    const { violation, checks } = await runSeed(scenario, "1", drain, { ...QUICK, schedule });
    assert.is(violation?.text, undefined);
    assert.ok((checks.get("feature level") ?? 0) > 1000);
  });
}

test.run();
