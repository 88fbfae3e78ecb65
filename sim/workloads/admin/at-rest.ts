/**
 * When scheduling has come to rest: the policy is in effect, and PD reports what the stores hold.
 */
import { inRange } from "../../../engine/base/bytes.ts";
import { storeStatuses } from "../../../engine/placement/admin/queries.ts";
import {
  hotRegions,
  isReplicated,
  matchesCheck,
} from "../../../engine/placement/admin/region-queries.ts";
import { repairObstacle } from "../../../engine/placement/admin/repairs.ts";
import type { CallContext } from "../../../engine/placement/answer.ts";
import { all } from "../../../engine/placement/catalog/registry.ts";
import { RACK } from "../../cluster/configs.ts";
import type { World } from "../../kernel/world.ts";
import { readPolicy, RULED } from "./policy.ts";
import { replicasOf } from "../../cluster/replicas.ts";

const DEFECTS = ["miss-peer", "extra-peer", "down-peer", "offline-peer", "learner-peer"] as const;

export function* problemsAtRest(world: World, context: CallContext): Generator<string, void> {
  const { evicted, "leader rack": rack } = readPolicy(context);
  for (const machine of world.stores) {
    const { id, name, config } = machine;
    const replicas = replicasOf(machine);
    const led = replicas.filter(({ raft }) => raft.role === "leader");
    const ruled = led.filter(
      ({ region }) => rack !== "" && inRange(region.startKey, RULED.startKey, RULED.endKey),
    );
    // Eviction moves no peer. If a rule lets only the evicted peer (of rack 0) lead, the leader
    // stays where it is.
    if (evicted === String(id) && led.length > ruled.length)
      yield `${name} is evicted and leads ${led.length} regions`;
    if (
      ruled.some(
        ({ region }) =>
          rack !== "0" || !region.peers.some(({ storeId }) => String(storeId) === evicted),
      ) &&
      !config.labels.some(({ key, value }) => key === RACK && value === rack)
    ) {
      yield `${name} leads a region whose rule asks for rack ${rack}`;
    }
    const reported = storeStatuses(context).find(({ store }) => store.id === id)?.load.leaders;
    if (reported !== led.length)
      yield `${name} leads ${led.length} regions; PD reports ${reported}`;
  }
  for (const info of all(context.leadership.registry)) {
    const { labels = [] } =
      world.stores.find(({ id }) => id === info.leader?.storeId)?.config ?? {};
    const leadsByRule =
      rack === "" ||
      !inRange(info.region.startKey, RULED.startKey, RULED.endKey) ||
      labels.some(({ key, value }) => key === RACK && value === rack);
    const defect =
      isReplicated(context, info) === leadsByRule
        ? DEFECTS.find((check) => matchesCheck(context, info, check))
        : `${leadsByRule ? "not " : ""}replicated`;
    if (defect !== undefined) yield `PD reports region ${info.region.id} as ${defect}`;
    else if (!leadsByRule && repairObstacle(context, info) === undefined)
      yield `PD names no cause why region ${info.region.id} is not led by its rule`;
  }
  if (hotRegions(context, "write").length > 0) yield "PD reports a hot region in an idle cluster";
  if (context.catalog.policy.labels.rules.some(({ id }) => id === "schedule"))
    yield "an expired region label is still stored";
}
