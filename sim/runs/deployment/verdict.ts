/** Asks the engine's verdict whether a rehearsed cluster would survive one more loss. */
import { survivalOf, survivalText } from "../../../engine/placement/admin/redundancy/survival.ts";
import type { RuleSet } from "../../../engine/placement/policy/rules.ts";
import { Store } from "../../../engine/protocol/gen/metapb.ts";
import { checkName, passed, violated } from "../../checkers/verdict.ts";
import { absences, type Bounds, type Topology } from "../../cluster/deployment.ts";
import type { World } from "../../kernel/world.ts";
import type { Downtime, Verdict } from "./downtime.ts";
import { currentRegions, type GroupHealth } from "./groups.ts";

/**
 * The voters that do not work in `health` count as failed, and so do lost servers. Stores get the
 * numbers that the report uses, in place of PD's ids.
 */
export function verdictOf(
  world: World,
  topology: Topology,
  { rules }: RuleSet,
  health: readonly GroupHealth[],
): Verdict {
  const numberOf = (id: number): number => world.stores.findIndex((one) => one.id === id) + 1;
  const failing = new Map(health.map(({ group, servers }) => [group, servers]));
  const stores = world.stores.flatMap((machine, i) => {
    const { labels, address } = machine.config;
    return machine.id === 0 || absences(world).has(machine)
      ? []
      : Store.make({ id: i + 1, labels, address });
  });
  const members = world.members.map((machine, i) => ({
    name: machine.name,
    labels: topology.members[i]!.labels,
    hasFailed: absences(world).has(machine) || failing.get(0)?.includes(machine.name) === true,
  }));
  const regions = currentRegions(world).map(({ id, peers }) => ({
    peers: peers.map(({ storeId, role }) => ({ storeId: numberOf(storeId), role })),
    failed: world.stores.flatMap(({ name }, i) => (failing.get(id)?.includes(name) ? i + 1 : [])),
  }));
  const survival = survivalOf({ stores, rules, members }, regions);
  const survives = Object.fromEntries(survival.levels.map((one) => [one.level, one.survives]));
  return { text: survivalText(survival), survives };
}

export function judgeVerdicts(world: World, verdicts: Downtime["verdicts"], bounds: Bounds): void {
  for (const when of ["start", "end"] as const) {
    const [level, verdict] = [bounds.survives?.[when], verdicts[when]];
    if (level === undefined || verdict === undefined) continue;
    if (verdict.survives[level] === true) passed(world, checkName("survives"));
    else {
      const unknown = level in verdict.survives ? "" : `; no ${level} is known to be a location`;
      const text = `the cluster must survive the loss of any ${level}, but at the ${when} it ${verdict.text}${unknown}`;
      violated(world, checkName("survives"), text, {});
    }
  }
}
