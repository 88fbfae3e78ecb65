/** After each step of the placement leader: its operators stay within the limits. */
import * as idMap from "../../engine/base/id-map.ts";
import { runningOperators } from "../../engine/placement/admin/queries.ts";
import { settingsOf } from "../../engine/placement/schedule/cluster/view.ts";
import { runningOperator } from "../../engine/placement/schedule/operators/controller.ts";
import { BURST_MS, costOf } from "../../engine/placement/schedule/operators/store-limit.ts";
import { readClock } from "../clock/clock.ts";
import type { World } from "../kernel/world.ts";
import { passed, violated, checkName } from "./verdict.ts";
import { type PerRun, perRun, on } from "../kernel/run-state.ts";
import { PLACEMENT_STEPPED, type PlacementTransition } from "../kernel/events.ts";

/** By placement term and store: when operators that add a peer there were started. */
export const peersAdded: PerRun<Map<string, readonly number[]>> = perRun(() => new Map());

const CHECK = checkName("schedule limits");

export function watchOperators(world: World): void {
  if (world.knobs.balances) on(world, PLACEMENT_STEPPED, checkOperators);
}

export function checkOperators(
  world: World,
  { machine, before, after: state }: PlacementTransition,
): void {
  const { leadership } = state;
  if (
    leadership === undefined ||
    leadership.scheduling.running === before.leadership?.scheduling.running
  )
    return;
  const report = (text: string): void => violated(world, CHECK, text, { nodes: [machine.name] });
  const settings = settingsOf(state);
  const running = runningOperators(leadership);
  for (const kind of ["leader", "region", "replica", "hot-region"] as const) {
    const count = running.filter(({ plan }) => plan.kind === kind).length;
    if (count > settings[`${kind}-schedule-limit`])
      report(`${count} ${kind} operators are running`);
  }
  const hasInfluence = idMap
    .values(leadership.scheduling.activity)
    .some((one) => one.size !== 0 || one.leaders !== 0 || one.snapshots !== 0);
  if (running.length === 0 && hasInfluence)
    report("a store has pending influence without an operator");
  const nowMs = readClock(machine.clock, world.timeUs).monotonicMs;
  // Every region costs at least as much as an empty one.
  const msPerPeer = (60_000 * costOf(0)) / settings["default-add-peer-limit"];
  for (const { region, plan } of running) {
    const old = before.leadership && runningOperator(before.leadership, region);
    if (old?.plan === plan || plan.priority === "urgent") continue;
    for (const step of plan.steps) {
      if (step.type !== "add_learner") continue;
      const name = `${leadership.term}/${step.store}`;
      const times = [...(peersAdded(world).get(name) ?? []), nowMs];
      peersAdded(world).set(name, times);
      if (
        times.some((atMs, i) => (times.length - 1 - i) * msPerPeer > nowMs - atMs + BURST_MS + 1)
      ) {
        report(`store id ${step.store} gets peers faster than its limit`);
      }
    }
  }
  passed(world, CHECK);
}
