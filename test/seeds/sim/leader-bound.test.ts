import * as assert from "uvu/assert";
import { heal } from "../../../sim/liveness/phase.ts";
import { suite } from "../../harness.ts";
import { running, THREE, violation, without } from "../../rig/sim/running.ts";

const test = suite("sim/liveness: leaders");

for (const [node, lack] of [
  ["store", 'no region with a leader holds the key ""'],
  ["pd", "the placement driver has no leader"],
] as const) {
  test(`a lack of leaders among the ${node}s fails after the manual's longest failover`, async () => {
    const world = await running(THREE, false);
    await heal(world, 60_000, without(world, { [`${node} 1`]: "down", [`${node} 2`]: "down" }));
    assert.is(violation(world), `15 s after the faults ended ${lack}`);
  });
}

test.run();
