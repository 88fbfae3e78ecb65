/** Decides whether a region or the placement driver keeps its quorum without some nodes. */
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import { PeerRole, type Region } from "../../../engine/protocol/gen/metapb.ts";
import type { Member } from "./nodes.ts";

/** Why a voter does not count. A voter counts only if it is listed, with undefined. */
export type Findings<Id> = ReadonlyMap<Id, string | undefined>;

function shortfall<Id>(
  voters: readonly Id[],
  findings: Findings<Id>,
  nameOf: (id: Id) => string,
): string | undefined {
  const lacking = voters.filter((id) => !findings.has(id) || findings.get(id) !== undefined);
  const left = voters.length - lacking.length;
  if (2 * left > voters.length) return undefined;
  const causes = lacking.flatMap((id) =>
    findings.has(id) ? [`${nameOf(id)} ${findings.get(id)}`] : [],
  );
  const count = `would have ${left} of ${voters.length} voters`;
  return causes.length === 0 ? count : `${count}: ${causes.join(", ")}`;
}

/** `findings` is by store. In a joint configuration, the old and the new voters need a quorum. */
export function regionShortfall(region: Region, findings: Findings<number>): string | undefined {
  for (const joint of [PeerRole.IncomingVoter, PeerRole.DemotingVoter]) {
    const voters = region.peers.filter(({ role }) => role === PeerRole.Voter || role === joint);
    const stores = voters.map(({ storeId }) => storeId);
    const problem = shortfall(stores, findings, (id) => `store ${id}`);
    if (problem !== undefined) return `region ${region.id} ${problem}`;
  }
  return undefined;
}

/** `findings` is by name. */
export function memberShortfall(
  members: readonly Member[],
  findings: Findings<string>,
): string | undefined {
  const voters = members.filter(({ isLearner }) => !isLearner).map(({ name }) => name);
  const problem = shortfall(voters, findings, (name) => `member ${name}`);
  return problem && `the placement driver ${problem}`;
}

/** Whether `regions`, in key order, cover all keys. */
export const coversAllKeys = (regions: readonly Region[]): boolean =>
  regions.at(-1)?.endKey === EMPTY_KEY &&
  regions.every(({ startKey }, i) => startKey === (regions[i - 1]?.endKey ?? EMPTY_KEY));
