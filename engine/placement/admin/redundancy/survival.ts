/**
 * The verdict on whether every Raft group keeps its quorum if one node, host or zone is lost.
 * `rutile ctl`, the dashboard, the metrics and the rehearsal of a deployment all take it from here.
 */
import { type Peer, PeerRole, type Store } from "../../../protocol/gen/metapb.ts";
import { labelValue } from "../../policy/rules.ts";
import {
  domainsOf,
  isLabelled,
  type Level,
  levelsOf,
  type LocatingRule,
  memberPlace,
  type MemberPlace,
  NODE,
  type Place,
  presentStores,
} from "./domains.ts";

export interface VotingMember extends MemberPlace {
  readonly name: string;
  readonly hasFailed?: boolean;
}

export interface VotingRegion {
  readonly peers: readonly Pick<Peer, "storeId" | "role">[];
  /** The stores whose replicas do not work now. A store that is not listed at all has failed. */
  readonly failed?: readonly number[];
}

export interface Topology {
  readonly stores: readonly Store[];
  /** The rules in force. */
  readonly rules: readonly LocatingRule[];
  /** The members of the placement driver that vote. */
  readonly members: readonly VotingMember[];
}

export interface LevelVerdict {
  /** `node`, or a label such as `zone`. */
  readonly level: string;
  readonly survives: boolean;
  /** How many nodes or zones the stores are known to be in. */
  readonly domains: number;
  /** The regions that some loss would leave without a quorum. */
  readonly regionsAtRisk: number;
  readonly membersAtRisk: boolean;
  /** As in `zone a holds 2 of 3 voters of 14 regions`. Empty if it survives. */
  readonly causes: readonly string[];
  /** The members whose place is not known. Each is taken to be alone there. */
  readonly unplacedMembers: readonly string[];
}

export interface Survival {
  /** The nodes first, and the outermost label last. */
  readonly levels: readonly LevelVerdict[];
  /** For each label that some stores have, those that lack it. */
  readonly unlabelled: readonly { readonly label: string; readonly stores: readonly number[] }[];
}

/** For a caller that must pause between regions. */
export interface SurvivalTally {
  readonly add: (region: VotingRegion) => void;
  readonly verdict: () => Survival;
}

interface Voter {
  readonly place: Place;
  readonly hasFailed: boolean;
}

/** The words before and after the name of the group that is at risk. */
type Risk = `${string}${typeof GROUP}${string}`;

const GROUP = "\n";
const MAX_NAMED = 6;

export function survivalOf(topology: Topology, regions: Iterable<VotingRegion>): Survival {
  const tally = survivalTally(topology);
  for (const region of regions) tally.add(region);
  return tally.verdict();
}

export function survivalTally(topology: Topology): SurvivalTally {
  const tallies = levelsOf(topology.stores, topology.rules).map((level) => ({
    level,
    atRisk: 0,
    regionsByRisk: new Map<Risk, number>(),
  }));
  return {
    add(region) {
      for (const tally of tallies) {
        const risks = regionRisks(tally.level, region);
        if (risks.length > 0) tally.atRisk += 1;
        for (const risk of risks)
          tally.regionsByRisk.set(risk, (tally.regionsByRisk.get(risk) ?? 0) + 1);
      }
    },
    verdict: () => ({
      levels: tallies.map(({ level, atRisk, regionsByRisk }) =>
        levelVerdict(topology, level, atRisk, regionsByRisk),
      ),
      unlabelled: unlabelledStores(
        presentStores(topology.stores),
        tallies.flatMap(({ level }) => level.path.slice(-1)),
      ),
    }),
  };
}

/** As in `survives the loss of any node: yes; of any zone: no (zone a holds 2 of 3 voters …)`. */
export function survivalText({ levels }: Pick<Survival, "levels">): string {
  const answers = levels.map(({ level, survives, causes }, i) => {
    const cause = causes.join("; ");
    const isRepeated = cause === levels[i - 1]?.causes.join("; ");
    return `of any ${level}: ${survives ? "yes" : isRepeated ? "no" : `no (${cause})`}`;
  });
  return `survives the loss ${answers.join("; ")}`;
}

/** As in `store 3 has no label zone, and may be in any zone: …`. */
export const labelWarnings = ({ unlabelled }: Survival): readonly string[] =>
  unlabelled.map(({ label, stores }) => {
    const [subject, rest] =
      stores.length === 1 ? ["store", "has no label"] : ["stores", "have no label"];
    const advice = `set it with rutile ctl store label ${stores[0]} ${label}=VALUE`;
    return `${subject} ${listed(stores)} ${rest} ${label}, and may be in any ${label}: ${advice}`;
  });

/** The verdict for an operator, and what its `yes` leaves out. */
export function survivalLines(survival: Survival | undefined): readonly string[] {
  if (survival === undefined) return ["survives the loss of any node: not known at the moment"];
  const { level, unplacedMembers: names = [] } =
    survival.levels.findLast((one) => one.survives && one.unplacedMembers.length > 0) ?? {};
  if (level === undefined) return [survivalText(survival)];
  const members = `${names.length === 1 ? "member" : "members"} ${listed(names)}`;
  const note = `this leaves out placement ${members}, whose ${level} is not known`;
  return [survivalText(survival), `${note}: set labels in the configuration of each member`];
}

/** Whether the loss of some domain of `level` would leave `region` without a quorum. */
export const isAtRisk = (level: Level, region: VotingRegion): boolean =>
  regionRisks(level, region).length > 0;

/** A joint configuration needs a majority of the old voters and one of the new. */
function regionRisks(level: Level, { peers, failed = [] }: VotingRegion): readonly Risk[] {
  if (failed.length === 0 && isSpread(level, peers)) return [];
  const risksWith = (half: PeerRole): readonly Risk[] =>
    risksOf(
      level,
      peers
        .filter(({ role }) => role === PeerRole.Voter || role === half)
        .map(({ storeId }) => {
          const place = level.places.get(storeId);
          return { place: place ?? [], hasFailed: !place || failed.includes(storeId) };
        }),
    );
  const risks = risksWith(PeerRole.IncomingVoter);
  const isJoint = peers.some(({ role }) => role !== PeerRole.Voter && role !== PeerRole.Learner);
  return isJoint && risks.length === 0 ? risksWith(PeerRole.DemotingVoter) : risks;
}

/** The usual case, which must cost little: three or more voters, each in a domain of its own. */
function isSpread({ numbers }: Level, peers: VotingRegion["peers"]): boolean {
  const taken: number[] = [];
  for (const { storeId, role } of peers) {
    if (role === PeerRole.Learner) continue;
    const domain = numbers.get(storeId);
    if (role !== PeerRole.Voter || domain === undefined || taken.includes(domain)) return false;
    taken.push(domain);
  }
  return taken.length >= 3;
}

function risksOf({ name }: Level, all: readonly Voter[]): readonly Risk[] {
  const working = all.filter(({ hasFailed }) => !hasFailed);
  if (2 * working.length <= all.length) return [`a quorum is missing in ${GROUP}`];
  if (all.length === 1) return [`there is only one voter in ${GROUP}`];
  const failed = all.length - working.length;
  return domainsOf(working).flatMap(({ place, voters }): Risk[] => {
    if (2 * (working.length - voters.length) > all.length) return [];
    const value = place.at(-1)!;
    const isNamed = name === NODE || value.startsWith("member ");
    const domain = isNamed ? value : value === "" ? `one ${name}` : `${name} ${value}`;
    const isCertain = voters.every((voter) => !voter.place.includes(""));
    const holds = `${isCertain ? "holds" : "may hold"} ${voters.length} of ${all.length} voters`;
    const others = failed === 0 ? "" : `, and ${failed} more ${failed > 1 ? "have" : "has"} failed`;
    return [`${domain} ${holds} of ${GROUP}${others}`];
  });
}

function levelVerdict(
  { stores, members }: Topology,
  level: Level,
  regionsAtRisk: number,
  regionsByRisk: ReadonlyMap<Risk, number>,
): LevelVerdict {
  const causes: string[] = [];
  const [worst] = [...regionsByRisk].sort(([a, m], [b, n]) => n - m || (a < b ? -1 : 1));
  if (worst !== undefined) {
    const [risk, count] = worst;
    causes.push(risk.replace(GROUP, `${count} region${count === 1 ? "" : "s"}`));
    if (count < regionsAtRisk) causes.push(`${regionsAtRisk} regions are at risk in all`);
  }
  const places = members.map((member) => memberPlace(level, stores, member));
  const voters = members.map(({ name, hasFailed = false }, i) => ({
    place: places[i] ?? Array<string>(Math.max(1, level.path.length)).fill(`member ${name}`),
    hasFailed,
  }));
  const [risk] = members.length === 0 ? [] : risksOf(level, voters);
  if (risk !== undefined) causes.push(risk.replace(GROUP, "the placement driver"));
  return {
    level: level.name,
    survives: causes.length === 0,
    domains: new Set(level.numbers.values()).size,
    regionsAtRisk,
    membersAtRisk: risk !== undefined,
    causes,
    unplacedMembers: members.flatMap(({ name }, i) =>
      level.name === NODE || places[i] !== undefined ? [] : name,
    ),
  };
}

const unlabelledStores = (
  stores: readonly Store[],
  labels: readonly string[],
): Survival["unlabelled"] =>
  labels.toReversed().flatMap((label) => {
    const lacking = stores.filter((store) => labelValue(store.labels, label) === "");
    if (lacking.length === 0 || !isLabelled(stores, label)) return [];
    return [{ label, stores: lacking.map(({ id }) => id) }];
  });

function listed(names: readonly (string | number)[]): string {
  const rest = names.length - MAX_NAMED;
  return names.slice(0, MAX_NAMED).join(", ") + (rest > 0 ? ` and ${rest} more` : "");
}
