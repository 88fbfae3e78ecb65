/**
 * A group loses voters only down to the number that the operator has asked for. Faults spare a
 * group with fewer than three, so without this check PD could avoid them by removing voters.
 */
import { memberOf } from "../../../engine/placement/catalog/peers.ts";
import { byId } from "../../../engine/placement/catalog/registry.ts";
import { isDefaultRule } from "../../../engine/placement/policy/rules.ts";
import { arrangementOf } from "../../../engine/placement/schedule/operators/operator.ts";
import { PLACEMENT_STEPPED } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import { checkName, passed, violated } from "../verdict.ts";
import { MEMBERS_CHANGED, groupName, historiesOf } from "./acknowledged.ts";

const CHECK = checkName("redundancy");

export function watchRedundancy(world: World): void {
  /** The fewest voters that a setting or rule has asked for. */
  let wanted = world.knobs.replicas;
  /** The same by region, for the orders that name one. */
  const ordered = new Map<number, number>();
  /** The move of an only voter passes through two. That can no longer be once there are three. */
  const movedAlone = new Set<number>();
  const removedMembers = new Set<number>();
  const allow = (region: number, voters: number): void =>
    void ordered.set(region, Math.min(voters, ordered.get(region) ?? voters));
  const { groups } = historiesOf(world);
  const votersOf = (region: number): number =>
    Math.min(groups.get(region)?.configuration.voters.length ?? 0, ordered.get(region) ?? wanted);
  let hasPlacement = false;
  on(world, PLACEMENT_STEPPED, (_, { before, after: { catalog, config }, inputs }) => {
    if (!hasPlacement || catalog !== before.catalog) {
      const rules = catalog.policy.rules.rules.filter((rule) => !isDefaultRule(rule));
      const counts = rules.filter(({ role }) => role !== "learner").map(({ count }) => count);
      wanted = Math.min(wanted, catalog.maxPeerCount || config.maxReplicas, ...counts);
    }
    hasPlacement = true;
    const knownVoters = (region: number): number | undefined => {
      const info = before.leadership && byId(before.leadership.registry, region);
      return info && arrangementOf(info).voters.length;
    };
    for (const input of inputs) {
      if (input.type !== "admin") continue;
      const { order } = input;
      if (order.type === "remove_member") removedMembers.add(order.member);
      else if (order.type === "rearrange_region") allow(order.region, order.voters.length);
      else if (order.type === "add_operator") {
        const { region, request } = order;
        if (request.type === "transfer-region") allow(region, request.voters.length);
        else if (request.type === "remove-peer") allow(region, votersOf(region) - 1);
        // The source takes the target's peers as PD last heard of them.
        else if (request.type === "merge-region")
          allow(region, knownVoters(request.target) ?? wanted);
        else if (request.type === "transfer-peer" && knownVoters(region) === 1)
          movedAlone.add(region);
      }
    }
  });
  on(world, MEMBERS_CHANGED, (_, { group, configuration: { voters } }, before) => {
    if (voters.length >= 3) movedAlone.delete(group);
    // In a part without PD, every change is an order of the simulator.
    if (!hasPlacement || voters.length >= before.voters.length) return;
    const isOrdered =
      group === 0
        ? before.voters.every((id) => voters.includes(id) || removedMembers.has(memberOf(id)))
        : voters.length >= Math.min(wanted, ordered.get(group) ?? wanted);
    if (isOrdered || (movedAlone.has(group) && before.voters.length === 2))
      return passed(world, CHECK);
    const text = `${groupName(group)} goes from ${before.voters.length} to ${voters.length} voters, which no operator has asked for`;
    violated(world, CHECK, text, { group });
  });
}
