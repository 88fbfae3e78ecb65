/** `ZONES=long` runs the form whose figures are in the manual. */
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { runIsolated } from "../../rig/cluster/namespaces/isolate.ts";

const test = suite("three zones");

test("operations take their least number of round trips, and survive the loss of a zone", () => {
  const { ZONES = "short" } = process.env;
  assert.match(ZONES, /^(short|long)$/, "ZONES must be short or long");
  const output = runIsolated(
    new URL("../../rig/cluster/zones/run.js", import.meta.url),
    [ZONES],
    600_000,
  );
  console.log(`\n${output}`);
  assert.match(output, /^no anomaly$/m);
});

test.run();
