/** After each step of the placement leader: its operators stay within the limits. */
import * as idMap from "../../engine/base/id-map.ts";
import { runningOperators } from "../../engine/placement/admin/queries.ts";
import { byId } from "../../engine/placement/catalog/registry.ts";
import { storePolicy } from "../../engine/placement/policy/policy.ts";
import { settingsOf } from "../../engine/placement/schedule/cluster/view.ts";
import { runningOperator } from "../../engine/placement/schedule/operators/controller.ts";
import { BURST_MS, costOf } from "../../engine/placement/schedule/operators/store-limit.ts";
import type { PlacementState } from "../../engine/placement/state.ts";
import { readClock } from "../clock/clock.ts";
import type { World } from "../kernel/world.ts";
import { passed, violated, checkName } from "./verdict.ts";
import { type PerRun, perRun, on } from "../kernel/run-state.ts";
import { PLACEMENT_STEPPED, type PlacementTransition } from "../kernel/events.ts";

/** By placement term, store and limit: the time until which its operators have used the limit. */
export const storeLimitDebts: PerRun<Map<string, number>> = perRun(() => new Map());

const CHECK = checkName("schedule limits");

export function watchOperators(world: World): void {
  if (world.knobs.balances) on(world, PLACEMENT_STEPPED, checkOperators);
}

export function checkOperators(
  world: World,
  { machine, before, after: state }: Pick<PlacementTransition, "machine" | "before" | "after">,
): void {
  const { leadership } = state;
  const debts = storeLimitDebts(world);
  if (before.catalog.policy !== state.catalog.policy) return debts.clear();
  if (
    leadership === undefined ||
    leadership.scheduling.running === before.leadership?.scheduling.running
  )
    return;
  const report = (text: string): void => violated(world, CHECK, text, { nodes: [machine.name] });
  const settings = settingsOf(state);
  const running = runningOperators(leadership);
  for (const kind of ["leader", "region", "replica", "hot-region", "merge"] as const) {
    const count = running.filter(({ plan }) => plan.kind === kind).length;
    // A merge has two operators.
    if (count > settings[`${kind}-schedule-limit`] + Number(kind === "merge"))
      report(`${count} ${kind} operators are running`);
  }
  const hasInfluence = idMap
    .values(leadership.scheduling.activity)
    .some((one) => one.size !== 0 || one.leaders !== 0 || one.snapshots !== 0);
  if (running.length === 0 && hasInfluence)
    report("a store has pending influence without an operator");
  const nowMs = readClock(machine.clock, world.timeUs).monotonicMs;
  const sizeIn = ({ leadership: own }: PlacementState, region: number): number =>
    (own && byId(own.registry, region))?.approximateSize ?? 0;
  const started = running
    .filter(
      ({ region, plan }) =>
        plan.priority !== "urgent" &&
        plan !== (before.leadership && runningOperator(before.leadership, region))?.plan,
    )
    .map(({ region, plan }) => ({
      plan,
      cost: costOf(Math.min(sizeIn(before, region), sizeIn(state, region))),
    }));
  // The last operator of a step may overdraw the limit.
  for (const { plan, cost } of started.sort((a, b) => a.cost - b.cost)) {
    for (const step of plan.steps) {
      // A repair may remove peers for free.
      if (step.type !== "add_learner" && (step.type !== "remove" || plan.kind === "replica"))
        continue;
      const { addPeerLimit, removePeerLimit } = storePolicy(state.catalog.policy, step.store);
      const limit =
        step.type === "remove"
          ? removePeerLimit || settings["default-remove-peer-limit"]
          : addPeerLimit || settings["default-add-peer-limit"];
      const name = `${leadership.term}/${step.store}/${step.type}`;
      const untilMs = Math.max(debts.get(name) ?? -Infinity, nowMs - BURST_MS);
      if (untilMs > nowMs + 1)
        report(`store id ${step.store} gains or loses peers faster than its limit`);
      debts.set(name, untilMs + (60_000 * cost) / limit);
    }
  }
  passed(world, CHECK);
}
