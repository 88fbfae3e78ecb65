/**
 * Decides whether a Raft group has a quorum: a majority of voters that count, and of which each
 * reaches each other one. A majority around one voter is not enough, because that voter is not
 * elected if another has a longer log.
 */
import type { Findings, Links, Objection } from "./types.ts";

export interface Group<Id> {
  /** Each needs a majority, as the old and the new voters of a joint configuration do. */
  readonly voterSets: readonly (readonly Id[])[];
  readonly findings: Findings<Id>;
  readonly links: Links<Id>;
  readonly nameOf: (id: Id) => string;
  /** Whether the absent voters are only stopped, and so stay in `voterSets`. */
  readonly isStop: boolean;
}

export const counts = <Id>(findings: Findings<Id>, id: Id): boolean =>
  findings.has(id) && findings.get(id) === undefined;

export const hasMajorities = <Id>(
  voterSets: Group<Id>["voterSets"],
  isCounted: (id: Id) => boolean,
): boolean => voterSets.every((voters) => 2 * voters.filter(isCounted).length > voters.length);

/** The text continues a sentence about the group. */
export function quorumObjection<Id>(group: Group<Id>): Objection | undefined {
  const { voterSets, findings, links, nameOf, isStop } = group;
  for (const voters of voterSets) {
    const lacking = voters.filter((id) => !counts(findings, id));
    const left = voters.length - lacking.length;
    if (2 * left > voters.length) continue;
    const causes = lacking.flatMap((id) =>
      findings.has(id) ? [`${nameOf(id)} ${findings.get(id)}`] : [],
    );
    const advice =
      isStop && voters.length < 3 ? " (with fewer than three, every stop is an outage)" : "";
    const count = `would have ${left} of ${voters.length} voters${advice}`;
    const text = causes.length === 0 ? count : `${count}: ${causes.join(", ")}`;
    return { cause: "lagging", text };
  }
  // One end of a broken link must be left out. Each level gives up one of the spare voters.
  const hasConnectedMajority = (some: readonly Id[]): boolean =>
    hasMajorities(voterSets, (id) => some.includes(id)) &&
    (brokenLink(some, links)?.some((end) =>
      hasConnectedMajority(some.filter((id) => id !== end)),
    ) ??
      true);
  const counted = [...new Set(voterSets.flat())].filter((id) => counts(findings, id));
  if (hasConnectedMajority(counted)) return undefined;
  const text = `would have no majority that is connected: ${linkProblem(counted, links, nameOf)}`;
  return { cause: "unreachable", text };
}

/** Why not each of `nodes` reaches each other one. */
export function linkProblem<Id>(
  nodes: readonly Id[],
  links: Links<Id>,
  nameOf: (id: Id) => string,
): string | undefined {
  const link = brokenLink(nodes, links);
  if (link === undefined) return undefined;
  const [from, to] = link;
  const cause = links.get(from)?.get(to) ?? "it was not checked";
  return `${nameOf(from)} does not reach ${nameOf(to)} (${cause})`;
}

/** One that was found broken, or else one that was not checked. */
function brokenLink<Id>(nodes: readonly Id[], links: Links<Id>): readonly [Id, Id] | undefined {
  let unchecked: readonly [Id, Id] | undefined;
  for (const from of nodes) {
    const found = links.get(from);
    for (const to of nodes) {
      if (found?.get(to) !== undefined) return [from, to];
      if (from !== to && found?.has(to) !== true) unchecked ??= [from, to];
    }
  }
  return unchecked;
}
