/**
 * The three racks as data centres, with WAN latency between them. Placement rules put the leader in
 * the first, a voter in the second and a follower in the third, which also gets a learner of a part
 * of the keys. One data centre then loses power, and the others must keep serving.
 */
import {
  bundleEdits,
  DEFAULT_RULE,
  type Rule,
  type RuleRole,
} from "../../engine/placement/policy/rules.ts";
import { centreOf, GEO_GROUP, isLedFrom, LEARNER_START } from "../checkers/placement.ts";
import { passed, violated } from "../checkers/verdict.ts";
import { RACK, RACKS } from "../cluster/configs.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import { later } from "../cluster/later.ts";
import { crash } from "../kernel/machines/process.ts";
import type { World } from "../kernel/world.ts";
import { below } from "../base/random.ts";
import { narrateNow } from "../base/trace/trace.ts";
import { placedReplicas } from "../cluster/replicas.ts";
import { leaderOf, orderLeader } from "../cluster/admin.ts";
import { historyOf } from "../checkers/history.ts";

/** One way, by the sum of the two centres' numbers: the first two are close, the third is far. */
const LATENCY_US = [0, 5000, 30_000, 35_000];
const SECOND_US = 1_000_000;
const LOSS_AT_US = 25 * SECOND_US;
const FAILOVER_US = 10 * SECOND_US;
/** Longer than the longest lock that a transaction may have left behind. */
const SERVING_US = 20 * SECOND_US;

const ruleFor = (role: RuleRole, centre: number): Rule => ({
  ...DEFAULT_RULE,
  group: GEO_GROUP,
  id: role,
  role,
  constraints: [{ key: RACK, op: "in", values: [String(centre)] }],
});
const RULES = [
  ruleFor("leader", 0),
  ruleFor("voter", 1),
  ruleFor("follower", 2),
  { ...ruleFor("learner", 2), startKey: LEARNER_START },
];

export function startDataCentres(world: World): void {
  const { size, distances } = world.network;
  for (let link = 0; link < size * size; link++) {
    const [from, to] = [centreOf(world, Math.floor(link / size)), centreOf(world, link % size)];
    distances[link] = from === to ? 0 : LATENCY_US[from + to]!;
  }
  postRules(world);
  later(world, LOSS_AT_US, "data centre loss", () => loseCentre(world));
}

function postRules(world: World): void {
  if (leaderOf(world)?.state?.catalog.policy.rules.groups.has(GEO_GROUP) === true) return;
  const edits = bundleEdits({ id: GEO_GROUP, index: 1, override: true, rules: RULES });
  orderLeader(world, { type: "change_policy", changes: [{ type: "edit_rules", edits }] });
  later(world, SECOND_US / 2, "placement rules", () => postRules(world));
}

function loseCentre(world: World): void {
  const lost = below(seededDraws(world.decisions, "data-centre"), RACKS);
  narrateNow(world, "phase", `data centre ${lost + 1} loses power`);
  for (const machine of world.servers)
    if (centreOf(world, machine.node) === lost) crash(world, machine, "power");
  later(world, FAILOVER_US, "failover deadline", () => {
    const before = commits(world);
    later(world, SERVING_US, "availability check", () => {
      const problem =
        commits(world) > before
          ? misledRegion(world, lost === 0 ? 1 : 0)
          : "no transaction commits";
      if (problem === undefined) passed(world, "data centre loss");
      else violated(world, "data centre loss", `without data centre ${lost + 1}, ${problem}`, {});
    });
  });
}

const commits = (world: World): number =>
  [...historyOf(world).counts]
    .filter(([kind]) => /^(optimistic|pessimistic) /.test(kind))
    .reduce((sum, [, { ok }]) => sum + ok, 0);

/** A region that exists only in the lost centre was merged away before the loss. */
function misledRegion(world: World, centre: number): string | undefined {
  const [region] =
    [...placedReplicas(world)].find(
      ([id, placed]) =>
        placed.some(({ machine }) => machine.state !== undefined) && !isLedFrom(world, id, centre),
    ) ?? [];
  return region === undefined
    ? undefined
    : `region ${region} has no leader in data centre ${centre + 1}`;
}
