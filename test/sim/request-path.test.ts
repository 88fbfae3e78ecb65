/** Seeds reach each machine of the request path, and its checks judge them. */
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { refusedJobs, requestPath, revokedStreams } from "../../scenarios/request-path.ts";
import { runSeed } from "../../sim/run.ts";
import { suite } from "../harness.ts";

const test = suite("sim/request-path");

/** One or two usually suffice. */
const MAX_SEEDS = 10;

const CASES = [
  [
    requestPath,
    [
      "writes grouped",
      "batched command",
      "command sent again",
      "stream forwarded",
      "etcd call forwarded",
      "plugin request refused",
      "readiness",
    ],
  ],
  [revokedStreams, ["stream lost its rights", "permissions"]],
  [refusedJobs, ["import request refused", "BR request refused"]],
] as const;

for (const [scenario, names] of CASES) {
  test(`${scenario.name} reaches its coverage points and checks`, async () => {
    const missing = new Set<string>(names);
    for (let seed = 1; seed <= MAX_SEEDS && missing.size > 0; seed++) {
      const { violation, marks, checks } = await runSeed(scenario, String(seed), drain);
      assert.is(violation?.text, undefined, `seed ${seed}`);
      for (const [name, count] of [...marks, ...checks]) if (count > 0) missing.delete(name);
    }
    assert.equal([...missing], []);
  });
}

test.run();
