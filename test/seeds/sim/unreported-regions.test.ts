/** Exemptions for keys whose region PD does not know. */
import * as assert from "uvu/assert";
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import { emptyRegistry } from "../../../engine/placement/catalog/registry.ts";
import { lostQuorums } from "../../../scenarios/lost-quorums.ts";
import type { Lack } from "../../../sim/checkers/convergence.ts";
import { exemptionOf } from "../../../sim/liveness/exemptions/exemption.ts";
import { suite } from "../../harness.ts";
import { lose, running, THREE } from "../../rig/sim/running.ts";

const test = suite("sim/exemptions: unreported regions");

test("a range is exempt if its region is lost before PD has heard of it", async () => {
  const world = await running({ ...THREE, faults: lostQuorums.faults }, false);
  for (const member of world.members) {
    const state = member.state!;
    const catalog = { ...state.catalog, regions: emptyRegistry() };
    member.state = { ...state, catalog, leadership: undefined };
  }
  const gap: Lack = { text: "no region holds the keys", of: { type: "range", start: EMPTY_KEY } };
  assert.is(exemptionOf(world, gap), undefined);
  lose(world, "store 1");
  lose(world, "store 3");
  assert.match(exemptionOf(world, gap)?.text ?? "no exemption", /has lost its quorum/);
});

test.run();
