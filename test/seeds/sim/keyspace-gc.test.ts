/** The swarm's client that runs its own GC in a keyspace, on a cluster without faults. */
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { keyspaces } from "../../../scenarios/keyspaces.ts";
import { WHOLE } from "../../../sim/base/decisions/schedule.ts";
import { DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { runSeed } from "../../../sim/run.ts";
import type { Scenario } from "../../../sim/runs/scenario.ts";
import { suite } from "../../harness.ts";

const test = suite("sim/keyspace GC");

const FEATURE = "client GC in a keyspace";

test("a client's GC in a keyspace passes no lock outside it", async () => {
  const scenario: Scenario = {
    ...keyspaces,
    cluster: { stores: [1], members: [1], replicas: [1] },
    workload: { ...keyspaces.workload, thinkMs: 2000 },
    features: [FEATURE],
    faults: [],
    settings: "usual",
    extreme: [],
    safetyMs: 8000,
  };
  const schedule = { ...WHOLE, settings: { [`feature/${FEATURE}`]: true } };
  const result = await runSeed(scenario, "1", drain, { ...DEFAULT_OPTIONS, schedule });
  assert.is(result.violation?.text, undefined);
  assert.is(result.features[FEATURE], "happened");
});

test.run();
