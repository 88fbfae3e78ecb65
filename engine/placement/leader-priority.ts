/**
 * The leader hands over to a voter of a higher priority. Elections ignore priorities, so that a
 * quorum can always elect a leader.
 *
 * A transfer to a member that cannot take over costs an election timeout without timestamps. So the
 * target must have kept up for a while, and is left alone after a transfer to it has failed.
 */
import { assert } from "../base/assert.ts";
import type { PeerId } from "../base/ids.ts";
import { inForce } from "../raft/configuration.ts";
import { memberOf } from "./catalog/peers.ts";
import { leaderPriority } from "./policy/policy.ts";
import type { Turn } from "./turn.ts";

const CHECK_MS = 1000;
/** The checks in a row at which the target had all that was committed at the check before. */
const STEADY_CHECKS = 2;
/** A leader that has resigned because it stops may run this long, to let its clients move on. */
const RETURN_AFTER_MS = 10_000;
const RETRY_MS = 60_000;

/** Call when this member learns who leads. */
export function noteLeader(turn: Turn, leader: PeerId | undefined): void {
  const { discovery } = turn.draft;
  const previous = discovery.succession?.leader;
  if (leader === undefined || leader === previous) return;
  const { peers } = turn.draft.catalog;
  const barredUntilMs = new Map(
    [...(discovery.succession?.barredUntilMs ?? [])].filter(
      ([peer]) => peer !== leader && peers.some(({ id }) => id === peer),
    ),
  );
  if (previous !== undefined) barredUntilMs.set(previous, turn.now.monotonicMs + RETURN_AFTER_MS);
  turn.draft.discovery = { ...discovery, succession: { leader, barredUntilMs } };
}

/** Call at each tick. */
export function followPriorities(turn: Turn): void {
  const { catalog, config, discovery, leadership, raft } = turn.draft;
  if (catalog.policy.leaderPriorities === undefined || leadership?.ready !== true) return;
  const { succession } = discovery;
  assert(succession !== undefined, "a leader has noted its election");
  const nowMs = turn.now.monotonicMs;
  const last = succession.check;
  if (raft.transfer !== undefined || nowMs < (last?.atMs ?? -Infinity) + CHECK_MS) return;
  const priorityOf = (peer: PeerId): number => leaderPriority(catalog.policy, memberOf(peer));
  const { voters } = inForce(raft.history).configuration;
  const preferred = raft.peers.filter(
    ({ peer }) => voters.includes(peer) && priorityOf(peer) > priorityOf(config.id),
  );
  if (preferred.length === 0 && last === undefined) return;
  const steady = new Map(
    preferred
      .filter(
        ({ matched, heardMs }) =>
          matched >= (last?.commit ?? Infinity) && nowMs - heardMs < config.raft.electionMs / 2,
      )
      .map(({ peer }) => [peer, (last?.steady.get(peer) ?? 0) + 1]),
  );
  const barredUntilMs = new Map(succession.barredUntilMs);
  const [to] = [...steady.keys()]
    .filter((peer) => steady.get(peer)! >= STEADY_CHECKS)
    .filter((peer) => nowMs >= (barredUntilMs.get(peer) ?? -Infinity))
    .sort((a, b) => priorityOf(b) - priorityOf(a));
  const check = preferred.length === 0 ? undefined : { atMs: nowMs, commit: raft.commit, steady };
  if (to !== undefined) {
    // `noteLeader` lifts the bar if the transfer succeeds.
    barredUntilMs.set(to, nowMs + RETRY_MS);
    turn.raftInputs.push({ type: "transfer_leader", to });
    const message = "handing PD's leadership to a member of a higher priority";
    turn.effects.push({ type: "log", level: "info", message, fields: { member: memberOf(to) } });
  }
  turn.draft.discovery = { ...discovery, succession: { ...succession, barredUntilMs, check } };
}
