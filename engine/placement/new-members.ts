/**
 * Stores and clients learn of a new member by asking the members that they know. So a running
 * member is not removed until they have had the time to learn of one that remains.
 */
import type { PeerId } from "../base/ids.ts";
import { memberOf } from "./catalog/peers.ts";
import type { Turn } from "./turn.ts";

/**
 * A client reads the members every 5 s, and a store with its first call after that time, at most a
 * heartbeat of 3 s later.
 */
const LEARNING_MS = 8000;

/** Notes since when this member has listed each peer that has joined. Call at each tick. */
export function noteNewMembers({ draft, now }: Turn): void {
  const { listedSince } = draft.discovery;
  const joined = draft.catalog.peers.filter(
    ({ role, address }) => role !== "removed" && address?.joined === true,
  );
  if (joined.every(({ id }) => listedSince?.has(id))) return;
  const times = joined.map(({ id }) => [id, listedSince?.get(id) ?? now.monotonicMs] as const);
  draft.discovery = { ...draft.discovery, listedSince: new Map(times) };
}

/** Whether, beside `leaving`, voters are running and all of them are too new to be known. */
export function leavesOnlyNewMembers({ draft, now }: Turn, leaving: PeerId): boolean {
  const { catalog, config, discovery, raft } = draft;
  const isRunning = (id: PeerId): boolean =>
    memberOf(id) === config.id ||
    raft.peers.some(
      ({ peer, heardMs }) => peer === id && now.monotonicMs - heardMs < config.raft.electionMs,
    );
  const others = catalog.peers.filter(
    ({ id, role }) => role === "voter" && id !== leaving && isRunning(id),
  );
  return (
    others.length > 0 &&
    others.every(
      ({ id, address }) =>
        address?.joined === true &&
        now.monotonicMs - (discovery.listedSince?.get(id) ?? Infinity) < LEARNING_MS,
    )
  );
}
