/** `PARTITION_ROUNDS` and `PARTITION_SEED` choose the faults; each round has every kind once. */
import * as assert from "uvu/assert";
import { suite } from "../harness.ts";
import { runIsolated } from "../rig/cluster/namespaces/isolate.ts";

const test = suite("real partitions");

test("over TLS, histories stay linearizable and isolated under partitions, pauses and kills", () => {
  const { PARTITION_ROUNDS = "1", PARTITION_SEED = "1" } = process.env;
  assert.match(PARTITION_ROUNDS, /^[1-9]\d?$/, "PARTITION_ROUNDS must be 1 to 99");
  const output = runIsolated(
    new URL("../rig/cluster/partitions/run.js", import.meta.url),
    [PARTITION_SEED, PARTITION_ROUNDS],
    240_000 * (1 + Number(PARTITION_ROUNDS)),
  );
  console.log(`\n${output}`);
  assert.match(output, /^no anomaly$/m);
});

test.run();
