import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { AccessPolicy } from "../../../engine/protocol/gen/accesspb.ts";
import { grantsAll } from "../../../sim/checkers/permissions.ts";
import { runSeed } from "../../../sim/run.ts";
import { suite } from "../../harness.ts";
import { QUICK, THREE } from "../../rig/sim/running.ts";

const test = suite("sim: bursts of a client");

test("bursts share their lookups, and read what they have locked", async () => {
  const workload = { bursts: 2, contenders: 1, thinkMs: 1000 };
  const cluster = { stores: [1], members: [1], replicas: [1] };
  const scenario = { ...THREE, cluster, workload, safetyMs: 10_000 };
  const { violation, checks } = await runSeed(scenario, "1", drain, QUICK);
  assert.is(violation?.text, undefined);
  assert.ok(checks.has("shared lookups") && checks.has("locked batches"));
});

test("a probe of no keys must be allowed for a known user, and refused for any other", () => {
  const policy = AccessPolicy.make({ users: [{ name: "alice", roles: [] }] });
  const probe = { write: false, ranges: [] };
  assert.ok(grantsAll(policy, "alice", probe));
  assert.not(grantsAll(policy, "bob", probe));
});

test.run();
