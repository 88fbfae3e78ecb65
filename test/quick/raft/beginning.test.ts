/** A peer that receives messages before its log is initialized, as before a split is applied. */
import { equal, is } from "uvu/assert";
import { LogIndex, Term } from "../../../engine/base/ids.ts";
import { begin } from "../../../engine/raft/start.ts";
import { suite } from "../../harness.ts";
import { votersOf } from "../../rig/raft/cluster.ts";
import { askVote, Member, newMember, ticket, vote } from "../../rig/raft/conversation.ts";

const test = suite("raft: the beginning of a log");

const FROM = { index: LogIndex(5), term: Term(5), configuration: votersOf(1, 2, 3) };

/** Initializes the peer's log while the write of its vote for peer 2 is still in flight. */
function begun(term: number): Member {
  const early = newMember({ configuration: votersOf() });
  early.receive(2, askVote(term, [5, 5]));
  equal([early.state.vote, early.state.writes.length], [2, 1]);
  return new Member(begin(early.state.config, early.state, FROM, early.now), early.now);
}

test("a vote in flight at initialization is sent when it is durable, and not before", () => {
  const member = begun(6);
  equal([member.state.term, member.state.vote], [6, 2]);
  // Past the quiet period after a restart.
  member.now += 3000;
  member.receive(2, askVote(6, [5, 5]));
  equal(member.sent("vote_response"), []);
  member.input({ type: "persisted", ticket: ticket(1) });
  equal(member.sent("vote_response"), [{ ...vote(6), to: 2 }]);
});

test("a write from before the initialization does not make a later write durable", () => {
  const member = begun(6);
  member.now += 3000;
  member.receive(3, askVote(7, [5, 5]));
  member.input({ type: "persisted", ticket: ticket(1) });
  equal(member.sent("vote_response"), []);
  is(member.state.durableHardState.term, 6);
  member.input({ type: "persisted", ticket: ticket(2) });
  equal(member.sent("vote_response"), [{ ...vote(7), to: 3 }]);
});

test("the start of the log survives a crash, regardless of earlier writes", () => {
  const member = begun(3);
  equal([member.state.term, member.state.vote], [5, 0]);
  member.input({ type: "persisted", ticket: ticket(1) });
  equal([member.state.durable, member.restarted().state.term], [5, 5]);
});

test.run();
