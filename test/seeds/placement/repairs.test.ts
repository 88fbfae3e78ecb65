/** What `--wait` is told: whether the rules are satisfied, and why a region is not repaired. */
import * as fc from "fast-check";
import { is, match } from "uvu/assert";
import { Model } from "../../rig/placement/model.ts";
import { isReplicated } from "../../../engine/placement/admin/region-queries.ts";
import { repairObstacle } from "../../../engine/placement/admin/repairs.ts";
import { all } from "../../../engine/placement/catalog/registry.ts";
import { bundleEdits, DEFAULT_RULE, type Rule } from "../../../engine/placement/policy/rules.ts";
import type { Settings } from "../../../engine/placement/policy/settings.ts";
import { blockedRepairs, repairsOf } from "../../../server/dashboard/repairs.ts";
import { suite } from "../../harness.ts";

const test = suite("placement/repairs");

/** One region on the first three stores, which the first leads. */
function modelOf(zones: readonly string[], settings: Partial<Settings>): Model {
  const model = new Model();
  for (const zone of zones) model.addStore({ zone });
  model.member.change({ type: "set_settings", settings });
  model.createRegions(
    1,
    () => 1,
    () => [1, 2, 3],
  );
  return model;
}

/** A rule for each of the zones 0, 1 and so on. */
function zoneRules(roles: readonly Rule["role"][]) {
  const rules = roles.map((role, i): Rule => ({
    ...DEFAULT_RULE,
    group: "geo",
    id: String(i),
    role,
    constraints: [{ key: "zone", op: "in", values: [String(i)] }],
  }));
  return bundleEdits({ id: "geo", index: 1, override: true, rules });
}

const isDone = ({ member: { context } }: Model): boolean =>
  [...all(context.leadership.registry)].every((info) => isReplicated(context, info));

test("a region is replicated only with its leader and its isolation as the rules ask", async () => {
  const role = fc.constantFrom("voter", "leader", "follower");
  const roles = fc
    .tuple(role, role, role)
    .filter((some) => some.filter((one) => one === "leader").length < 2)
    .filter((some) => some.some((one) => one !== "follower"));
  await fc.assert(
    fc.property(roles, (some) => {
      const model = modelOf(["0", "1", "2"], { "halt-scheduling": true });
      const edits = zoneRules(some);
      model.member.change({ type: "edit_rules", edits });
      is(isDone(model), some[0] === (some.includes("leader") ? "leader" : "voter"));
      model.member.change({ type: "set_settings", settings: { "halt-scheduling": false } });
      model.run(5000);
      is(isDone(model), true);
    }),
    { numRuns: 20 },
  );
  const zone = fc.constantFrom("a", "b", "c");
  const isolated = { "location-labels": ["zone"], "isolation-level": "zone" };
  await fc.assert(
    fc.property(fc.tuple(zone, zone, zone), (zones) => {
      is(isDone(modelOf(zones, isolated)), new Set(zones).size === 3);
    }),
    { numRuns: 20 },
  );
});

test("a removal ends, or the setting that stops it is named", async () => {
  const settings = fc.record(
    {
      "halt-scheduling": fc.boolean(),
      "replica-schedule-limit": fc.nat(1),
      "region-schedule-limit": fc.nat(1),
      "leader-schedule-limit": fc.nat(1),
      "enable-replace-offline-replica": fc.boolean(),
      "enable-remove-extra-replica": fc.boolean(),
      "enable-make-up-replica": fc.boolean(),
    },
    { requiredKeys: [] },
  );
  await fc.assert(
    fc.property(settings, fc.integer({ min: 1, max: 3 }), async (given, store) => {
      const model = modelOf(["a", "b", "c", "d"], given);
      is((await blockedRepairs(model.member.context)).length, 0);
      model.member.order({ type: "set_store_state", store, state: "offline" });
      model.run(15_000);
      const { context } = model.member;
      const [{ obstacle }, problems] = [
        await repairsOf(context, store),
        await blockedRepairs(context),
      ];
      const isRemoved = model.loads().peers[store - 1] === 0;
      for (const text of [obstacle ?? "", problems.join()]) {
        const isNamed = Object.entries(given).some(([name, value]) =>
          text.includes(`${name} is ${value}`),
        );
        is(isNamed, !isRemoved, text);
      }
    }),
    { numRuns: 40 },
  );
});

test("a removal that no store can take names the rejected stores", async () => {
  const isolated = { "location-labels": ["zone"], "isolation-level": "zone" };
  const model = modelOf(["a", "b", "c", "c"], isolated);
  model.member.order({ type: "set_store_state", store: 2, state: "offline" });
  match((await repairsOf(model.member.context, 2)).obstacle!, "store 4 is not isolated");
});

test("an evicted store is named if the rules want the leader there, whatever the other voters do", () => {
  for (const other of ["follower", "voter"] as const) {
    const model = modelOf(["0", "1", "2"], {});
    model.member.change({ type: "evict_leader", store: 2, evict: true });
    const edits = zoneRules([other, "leader", other]);
    model.member.change({ type: "edit_rules", edits });
    const { context } = model.member;
    const [info] = all(context.leadership.registry);
    match(repairObstacle(context, info!) ?? "none", "store 2 has its leaders evicted");
  }
});

test.run();
