import { equal, is } from "uvu/assert";
import { LogIndex, Term } from "../../../engine/base/ids.ts";
import type { LogEffect } from "../../../engine/base/log.ts";
import { type RejectionLog, withRejection } from "../../../engine/raft/rejections.ts";
import type {
  RaftMessage,
  Rejected,
  RejectionReason,
  VoteRequest,
} from "../../../engine/raft/types.ts";
import { suite } from "../../harness.ts";
import { votersOf } from "../../rig/raft/cluster.ts";
import { accepted, leaderWith, type Member, memberWith } from "../../rig/raft/conversation.ts";

const test = suite("raft/rejections");

const LOG = [[2, "a"]] as const;
const [TERM, ZERO] = [Term(2), LogIndex(0)];

const vote = (term: number, more: Partial<VoteRequest> = {}): RaftMessage => ({
  type: "vote_request",
  term: Term(term),
  pre: false,
  lastIndex: LogIndex(1),
  lastTerm: TERM,
  transfer: undefined,
  priority: 0,
  ...more,
});

const append = (previous: number): RaftMessage => ({
  type: "append_request",
  term: TERM,
  previousIndex: LogIndex(previous),
  previousTerm: TERM,
  entries: [],
  commit: ZERO,
  sentAt: 10,
});

const snapshot = (index: number): RaftMessage => ({
  type: "snapshot",
  term: TERM,
  metadata: { index: LogIndex(index), term: TERM, configuration: votersOf(1, 2, 3) },
});

const timeoutNow = (sentAt: number): RaftMessage => ({ type: "timeout_now", term: TERM, sentAt });

const peer: typeof memberWith = (options) => memberWith({ log: LOG, ...options });

const rejections = (member: Member, message: RaftMessage, from = 2): Rejected[] =>
  member.receive(from, message).filter((effect) => effect.type === "rejected");

function after(message: RaftMessage, member: Member = peer()): Member {
  equal(rejections(member, message), []);
  return member;
}

test("every refusal names its reason", () => {
  const cases: Record<RejectionReason, readonly [Member, RaftMessage, number?]> = {
    stale_term: [peer({ term: 3 }), append(1)],
    lease: [after(append(1)), vote(3), 3],
    restarted: [peer().restarted(), vote(3)],
    already_voted: [after(vote(3)), vote(3), 3],
    has_leader: [Object.assign(after(append(1)), { now: 60_000 }), vote(2), 3],
    log_behind: [peer(), vote(3, { lastTerm: Term(1) })],
    lower_priority: [peer(), vote(3, { priority: -1 })],
    log_mismatch: [peer(), append(5)],
    stale_transfer: [after(append(1)), timeoutNow(9)],
    cannot_campaign: [after(append(1), peer({ configuration: votersOf(2, 3) })), timeoutNow(10)],
    restoring: [after(snapshot(8)), snapshot(9)],
    stale_snapshot: [peer({ commit: 1 }), snapshot(1)],
    not_leader: [peer(), accepted(2, 1)],
    not_member: [leaderWith({ log: LOG }), accepted(3, 1), 9],
  };
  for (const [expected, [member, message, from]] of Object.entries(cases))
    is(
      rejections(member, message, from)
        .map(({ reason }) => reason)
        .join(),
      expected,
    );
});

test("a node logs each reason three times in ten seconds, and counts the rest", () => {
  const effects: LogEffect[] = [];
  let log: RejectionLog = {};
  const note = (region: number, message: RaftMessage, monotonicMs: number): void => {
    const now = { monotonicMs, wallMs: 0 };
    log = withRejection(log, region, rejections(peer(), message)[0]!, { now, effects });
  };
  for (let region = 1; region <= 100; region++) note(region, vote(1), 100 * region);
  note(200, append(5), 10_000);
  note(300, vote(1), 10_100);
  equal(
    effects.map(({ fields }) => fields["region"]),
    [1, 2, 3, 200, 300],
  );
  is(effects.at(-1)!.message, "Raft refused a vote");
  equal(effects.at(-1)!.fields, {
    region: 300,
    reason: "its term is out of date",
    from_peer: 2,
    received: "vote_request term=1 last=1/2 priority=0",
    term: 2,
    vote: 0,
    last_index: 1,
    last_term: 2,
    suppressed: 97,
  });
});

test.run();
