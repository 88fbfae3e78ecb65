/**
 * The one check before anything that lowers redundancy: stopping nodes, removing a store, a member
 * or a replica, and changing rules, replication settings or labels. `rutile ctl` and the simulator
 * gather its evidence with `client/core/redundancy.ts`. The placement driver does not apply it to
 * its HTTP API, which must accept what PD accepts.
 */
import { StoreState } from "../../../protocol/gen/metapb.ts";
import { type Move, moveProblems } from "./capacity.ts";
import { survivalLosses } from "./forecast.ts";
import { counts, linkProblem, quorumObjection } from "./quorum.ts";
import { moveLosses, regionObjections, storeName } from "./regions.ts";
import { checkRules, movesVoters } from "./rules.ts";
import type { Change, Decision, Evidence, Layout, Objection } from "./types.ts";
import { StoredBytes } from "../../../base/sizes.ts";

type Removal = Extract<Change, { readonly type: "remove_stores" }>;
type MemberRemoval = Extract<Change, { readonly type: "remove_member" }>;

export function checkRedundancy(change: Change, layout: Layout, evidence: Evidence): Decision {
  const link = linkProblem(
    storesToConnect(change, layout, evidence),
    evidence.storeLinks,
    storeName,
  );
  const objections: Objection[] = [
    ...memberObjections(change, layout, evidence),
    ...regionObjections(change, layout, evidence),
  ];
  if (link !== undefined)
    objections.push({ cause: "unreachable", text: `voters would move, but ${link}` });
  if (change.type === "set_rules") {
    const ofRules = checkRules(change, layout, evidence);
    return {
      ...ofRules,
      objections: [...ofRules.objections, ...objections],
      losses: [...ofRules.losses, ...survivalLosses(change, layout, evidence)],
    };
  }
  if (change.type === "move_replicas")
    return { objections, warnings: [], losses: moveLosses(change, layout, evidence) };
  const losses =
    change.type === "remove_member"
      ? memberLosses(change, layout, evidence)
      : survivalLosses(change, layout, evidence);
  if (change.type !== "remove_stores") return { objections, warnings: [], losses };
  const running = change.stores.filter((id) => evidence.stores.get(id)?.isServing !== false);
  if (change.isLost && running.length > 0) {
    const text = `store ${running.join(", ")} still serves, so remove it without --lost`;
    return { objections: [{ cause: "other", text }], warnings: [], losses };
  }
  const shortages = removalShortages(change, layout, evidence);
  // The replacement may need the address, which only this removal frees.
  if (change.isLost) return { objections, warnings: shortages, losses };
  for (const text of shortages) objections.push({ cause: "shortage", text });
  return { objections, warnings: [], losses };
}

/** Whether the placement driver would choose stores for voters. */
export const placesVoters = (change: Change, layout: Layout): boolean =>
  change.type === "remove_stores"
    ? !change.isLost
    : change.type === "set_rules" && movesVoters(change, layout);

/**
 * The stores that must all reach each other, because any of them may come to vote beside any other.
 * A failing store that is being removed is not among them.
 */
export function storesToConnect(
  change: Change,
  layout: Layout,
  { stores }: Pick<Evidence, "stores">,
): readonly number[] {
  if (!placesVoters(change, layout)) return [];
  return layout.stores.flatMap(({ id, state }) => {
    const { isServing = true, problem } = stores.get(id) ?? {};
    const leaves =
      state === StoreState.Offline ||
      (change.type === "remove_stores" && change.stores.includes(id));
    const isLeftOut = state === StoreState.Tombstone || (leaves && problem !== undefined);
    return isServing && !isLeftOut ? [id] : [];
  });
}

export const concernsMembers = (change: Change): boolean =>
  change.type === "remove_member" || (change.type === "stop" && change.members.length > 0);

/** The members that do not answer after the change. */
export const absentMembers = (change: Change): readonly string[] =>
  change.type === "stop" ? change.members : change.type === "remove_member" ? [change.member] : [];

/** The members that have a vote after the change. */
function votingMembers(change: Change, layout: Layout): readonly string[] {
  const absent = absentMembers(change);
  return layout.members
    .filter(
      ({ name, isLearner }) => !isLearner && (change.type === "stop" || !absent.includes(name)),
    )
    .map(({ name }) => name);
}

function memberObjections(change: Change, layout: Layout, evidence: Evidence): Objection[] {
  if (!concernsMembers(change)) return [];
  const [absent, voters] = [absentMembers(change), votingMembers(change, layout)];
  if (voters.length === 0) return [{ cause: "other", text: "it is the only one" }];
  const found = quorumObjection({
    voterSets: [voters],
    findings: new Map([...evidence.members].filter(([name]) => !absent.includes(name))),
    links: evidence.memberLinks,
    nameOf: (name) => `member ${name}`,
    isStop: change.type === "stop",
  });
  return found ? [{ cause: "other", text: `the placement driver ${found.text}` }] : [];
}

function memberLosses(change: MemberRemoval, layout: Layout, evidence: Evidence): string[] {
  if (evidence.members.get(change.member) !== undefined) return [];
  const voters = votingMembers(change, layout);
  // The name may stand for a replacement by now, if the command is repeated.
  const well = voters.filter((name) => counts(evidence.members, name)).length;
  const spare = (count: number, of: number): number => count - Math.floor(of / 2) - 1;
  if (spare(well, voters.length) >= Math.max(1, spare(well + 1, voters.length + 1))) return [];
  return [
    `member ${change.member} runs and has caught up, so if it was removed before, it has joined ` +
      `again. Without it ${spare(well, voters.length)} of the ${voters.length} voters could fail`,
  ];
}

function removalShortages(change: Removal, layout: Layout, evidence: Evidence): readonly string[] {
  // Earlier removals need room too.
  const leaving = new Map(
    layout.stores
      .filter(({ id, state }) => change.stores.includes(id) || state === StoreState.Offline)
      .map((store) => [store.id, store]),
  );
  const moves = layout.regions.flatMap(({ region }) =>
    region.peers.flatMap(({ storeId }): Move[] => {
      const from = leaving.get(storeId);
      const bytes = layout.sizes.get(region.id) ?? StoredBytes(0);
      return from === undefined ? [] : [{ region, from, bytes }];
    }),
  );
  const remaining = layout.stores.filter(
    ({ id, state }) =>
      state === StoreState.Up && !leaving.has(id) && evidence.stores.get(id)?.isServing === true,
  );
  return moveProblems(moves, layout.rules, remaining, layout.room);
}
