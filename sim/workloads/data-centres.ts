/**
 * The three racks as data centres, with WAN latency between them. Placement rules put the leader in
 * the first, a voter in the second and a follower in the third, which also gets a learner of a part
 * of the keys. One data centre then loses power, and the others must keep serving.
 */
import { Key } from "../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../engine/base/memcomparable.ts";
import { isLearner } from "../../engine/placement/catalog/peer.ts";
import {
  bundleEdits,
  DEFAULT_RULE,
  type Rule,
  type RuleRole,
} from "../../engine/placement/policy/rules.ts";
import type { Region } from "../../engine/protocol/gen/metapb.ts";
import { passed, violated } from "../checkers/verdict.ts";
import { RACK, RACKS } from "../configs.ts";
import { seededDraws } from "../decisions/decisions.ts";
import { later } from "../cluster/later.ts";
import { crash } from "../kernel/machines/process.ts";
import type { World } from "../kernel/world.ts";
import { below } from "../random.ts";
import { narrate } from "../trace/trace.ts";
import { placedReplicas } from "../cluster/replicas.ts";
import { leaderOf, order } from "../cluster/admin.ts";

export const GEO_GROUP = "geo";
const LEARNER_START = encodeMemcomparable(Key("bank/002"));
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

/** Clients are spread over the centres too. */
const centreOf = ({ stores }: World, node: number): number =>
  (node < stores.length ? node : node - stores.length) % RACKS;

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
  const leader = leaderOf(world);
  if (leader?.state?.catalog.policy.rules.groups.has(GEO_GROUP) === true) return;
  const edits = bundleEdits({ id: GEO_GROUP, index: 1, override: true, rules: RULES });
  if (leader !== undefined)
    order(world, leader, { type: "change_policy", changes: [{ type: "edit_rules", edits }] });
  later(world, SECOND_US / 2, "placement rules", () => postRules(world));
}

function loseCentre(world: World): void {
  const lost = below(seededDraws(world.decisions, "data-centre"), RACKS);
  narrate(world.trace, world.timeUs, "phase", `data centre ${lost + 1} loses power`);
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

const commits = ({ checks }: World): number =>
  [...checks.history.counts]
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

const isLedFrom = (world: World, region: number, centre: number): boolean =>
  (placedReplicas(world).get(region) ?? []).some(
    ({ machine, replica }) =>
      machine.state !== undefined &&
      replica.raft.role === "leader" &&
      centreOf(world, machine.node) === centre,
  );

/** How the region breaks the rules, judged without the placement driver's own fitting. */
export function geoProblem(
  world: World,
  { id, peers, startKey, endKey }: Region,
): string | undefined {
  if (startKey < LEARNER_START && (endKey === "" || endKey > LEARNER_START))
    return "it spans the border of a rule";
  const places = peers
    .map((peer) => {
      const centre = centreOf(
        world,
        world.stores.findIndex((store) => store.id === peer.storeId),
      );
      return `${isLearner(peer) ? "learner" : "voter"} in ${centre + 1}`;
    })
    .sort((a, b) => (a < b ? -1 : 1))
    .join(", ");
  const wanted = `${startKey >= LEARNER_START ? "learner in 3, " : ""}voter in 1, voter in 2, voter in 3`;
  if (places !== wanted) return `it has ${places}; its rules ask for ${wanted}`;
  return isLedFrom(world, id, 0) ? undefined : "its leader is not in data centre 1";
}
