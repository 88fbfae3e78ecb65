/** Creates a peer's Raft state: new, after a restart, or when its log is initialized. */
import type { LogIndex, Term, Ticket } from "../base/ids.ts";
import type { History } from "./configuration.ts";
import type { Log } from "./log.ts";
import type { Durable, RaftState } from "./state.ts";
import type { HardState, RaftConfig, SnapshotMetadata } from "./types.ts";
import { assert } from "../base/assert.ts";
import { maxIndex } from "../base/ids.ts";
import { below, seeded } from "../base/prng.ts";
import { inForce, isSoleVoter } from "./configuration.ts";
import * as logs from "./log.ts";
import { NEVER_MS } from "./progress.ts";
import { noReads } from "./reads.ts";
import { NOBODY, NO_PEERS, NO_VOTES } from "./roles.ts";
import { draftOf } from "./state.ts";
import { withEntry } from "./writing.ts";

/**
 * A new peer, whose state machine holds the snapshot `from` and whose log starts after it. With an
 * empty configuration the peer is uninitialized, and waits for a leader.
 */
export function start(config: RaftConfig, from: SnapshotMetadata, nowMs: number): RaftState {
  const { index, term, configuration } = from;
  return member(
    config,
    { term, vote: NOBODY, commit: index },
    logs.emptyLog(index, term),
    [{ index, configuration }],
    index,
    { nowMs, quietUntilMs: NEVER_MS },
  );
}

/**
 * A peer after a restart. Its first step emits the entries that are committed but not applied. It
 * does not vote during its first election timeout, because a leader's lease may depend on it.
 */
export function restore(config: RaftConfig, durable: Durable, nowMs: number): RaftState {
  const { hardState, truncated, entries, applied, configuration } = durable;
  assert(applied >= truncated.index, "what was truncated is in the state machine");
  const log = logs.append(logs.emptyLog(truncated.index, truncated.term), entries);
  assert(applied <= log.last, "what was applied was durable in the log");
  assert(hardState.commit <= log.last, "what was known to be committed is in the log");
  assert(hardState.term >= log.lastTerm, "the stored term is at least that of the last entry");
  let history: History = [{ index: applied, configuration }];
  for (const entry of entries) {
    if (entry.type === "configuration" && entry.index > applied)
      history = withEntry(history, entry);
  }
  const quietUntilMs = nowMs + config.electionMs;
  return member(config, hardState, log, history, applied, { nowMs, quietUntilMs });
}

/** The time from which no promise to a leader keeps this follower from voting. */
export const promisedUntil = ({ quietUntilMs, heardMs, config }: RaftState): number =>
  Math.max(quietUntilMs, heardMs + config.electionMs);

/** Ends a restored peer's quiet period at `untilMs`, when its promises are known to expire. */
export function withPromiseUntil(state: RaftState, untilMs: number): RaftState {
  const draft = draftOf(state);
  draft.quietUntilMs = untilMs;
  return draft;
}

/**
 * Initializes the log of `early` to start after `from`. An uninitialized peer may already have seen
 * terms and voted, and those writes may still be in flight. Their tickets stay reserved, and no
 * vote is sent before they are durable.
 */
export function begin(
  config: RaftConfig,
  early: RaftState,
  from: SnapshotMetadata,
  nowMs: number,
): RaftState {
  assert(early.log.last === 0, "a log begins once");
  const { index, term, configuration } = from;
  const { term: known, vote, commit } = early;
  const durable = {
    hardState: atLeast({ term: known, vote, commit }, from),
    truncated: { index, term },
    entries: [],
    applied: index,
    configuration,
  };
  const draft = draftOf(restore(config, durable, nowMs));
  draft.ticket = early.ticket;
  draft.durableTicket = early.durableTicket;
  draft.durableHardState = atLeast(early.durableHardState, from);
  draft.writes = early.writes.map(({ ticket, hardState }) => ({
    ticket,
    last: index,
    hardState: atLeast(hardState, from),
  }));
  return draft;
}

/** The hard state raised to the term and index of `from`. A vote of an earlier term is cleared. */
export const atLeast = (
  { term, vote, commit }: HardState,
  from: { readonly index: LogIndex; readonly term: Term },
): HardState => ({
  term: term < from.term ? from.term : term,
  vote: term < from.term ? NOBODY : vote,
  commit: maxIndex(commit, from.index),
});

/**
 * The part of `state` that is sure to survive a crash, if the state machine is durable up to
 * `applied` (by default, the compacted index). Writes in flight may or may not survive. Role,
 * leader, received votes, progress, reads, held messages and leases are lost.
 */
export function reboot(state: RaftState, applied: LogIndex = state.log.base): Durable {
  const { log, history } = state;
  let configuration = history[0]!.configuration;
  for (const placed of history) if (placed.index <= applied) ({ configuration } = placed);
  return {
    hardState: state.durableHardState,
    truncated: { index: log.base, term: log.baseTerm },
    entries: logs.slice(log, (log.base + 1) as LogIndex, state.durable),
    applied,
    configuration,
  };
}

function member(
  config: RaftConfig,
  hardState: HardState,
  log: Log,
  history: History,
  applied: LogIndex,
  { nowMs, quietUntilMs }: { readonly nowMs: number; readonly quietUntilMs: number },
): RaftState {
  validate(config);
  const timeout = below(seeded(config.seed), config.electionMs);
  const high = below(timeout.prng, 2 ** 20);
  const low = below(high.prng, 2 ** 32);
  // A group's only voter has no leader to wait for.
  const isAlone = isSoleVoter(inForce(history).configuration, config.id);
  const timeoutMs = config.electionMs + timeout.value;
  return {
    config,
    role: "follower",
    term: hardState.term,
    vote: hardState.vote,
    leader: NOBODY,
    log,
    history,
    commit: maxIndex(hardState.commit, applied),
    applied,
    handedOut: applied,
    ticket: 0 as Ticket,
    durableTicket: 0 as Ticket,
    writes: [],
    written: log.last,
    durable: log.last,
    writtenHardState: hardState,
    durableHardState: hardState,
    held: [],
    restoring: undefined,
    dataLost: false,
    prng: low.prng,
    electionAtMs: nowMs + (isAlone ? config.heartbeatMs : timeoutMs),
    timeoutMs,
    heardMs: NEVER_MS,
    heardTerm: 0 as Term,
    heardSentAt: NEVER_MS,
    quietUntilMs,
    extraPromiseMs: 0,
    votes: NO_VOTES,
    campaigns: 0,
    peers: NO_PEERS,
    termStart: 0 as LogIndex,
    uncommittedBytes: 0,
    heartbeatAtMs: 0,
    heldUpAt: 0 as LogIndex,
    heldUpMs: 0,
    transfer: undefined,
    reads: noReads((high.value * 2 ** 32 + low.value) as Ticket),
  };
}

/** Validates the settings once, when the peer is created. */
function validate(config: RaftConfig): void {
  assert(config.id > 0, "a member has an id");
  assert(Number.isSafeInteger(config.seed), "the seed is an integer");
  assert(config.heartbeatMs > 0, "heartbeats have a period");
  assert(Number.isSafeInteger(config.electionMs), "an election timeout is in whole milliseconds");
  assert(
    config.electionMs >= 2 * config.heartbeatMs,
    "an election timeout outlasts two heartbeats",
  );
  assert(
    config.leaseMs >= 0 && config.leaseMs < config.electionMs,
    "a lease ends before an election timeout",
  );
  assert(
    config.maxAppendBytes > 0 && config.maxApplyBytes > 0,
    "the size limits of appends and of apply are positive",
  );
  assert(
    config.maxInflightMessages > 0 && config.maxInflightBytes > 0,
    "the limits of in-flight appends are positive",
  );
  assert(config.maxUncommittedBytes > 0, "the limit of uncommitted bytes is positive");
}
