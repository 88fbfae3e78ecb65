import { suite } from "../../../harness.ts";
import { checkBurst } from "../../../rig/client/cost/bursts.ts";
import { CALL_NAMES } from "../../../rig/client/cost/measure.ts";

const test = suite("client: large bursts");

for (const name of CALL_NAMES)
  test(`10,000 calls of ${name} share their lookups and searches`, () =>
    checkBurst(name, 10_000, 20));

test.run();
