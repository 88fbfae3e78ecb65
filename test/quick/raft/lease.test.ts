/** Leases, the promises not to vote that they rest on, and leader transfer. */
import { equal, is, ok } from "uvu/assert";
import { EMPTY_BYTES } from "../../../engine/base/bytes.ts";
import { LogIndex, Term } from "../../../engine/base/ids.ts";
import { createWire } from "../../../engine/base/wire.ts";
import { encodeConfigurationEntry } from "../../../engine/raft/codec.ts";
import * as query from "../../../engine/raft/query.ts";
import { suite } from "../../harness.ts";
import { Cluster, id, votersOf } from "../../rig/raft/cluster.ts";
import * as talk from "../../rig/raft/conversation.ts";

const test = suite("raft: leases and transfers");
const {
  accepted,
  append,
  askVote,
  echo,
  heartbeat,
  leaderWith,
  memberWith,
  newMember,
  settledLeader,
} = talk;

const holds = (leader: talk.Member): boolean =>
  query.leaseReadIndex(leader.state, leader.now) !== undefined;

// Leases

test("C01: a lease counts from when the message was sent, not from when its echo came", () => {
  const leader = settledLeader();
  leader.tick(100);
  leader.now += 500;
  leader.receive(2, echo(1, 5100));
  ok(holds(leader));
  leader.now = 5100 + 799;
  ok(holds(leader));
  leader.now += 1;
  ok(!holds(leader));
});

test("a lease lasts 80 % of the promise that an echo states, and at most its own length", () => {
  for (const [promiseMs, leaseMs] of [
    [500, 400],
    [5000, 900],
  ] as const) {
    const leader = settledLeader();
    leader.tick(600);
    leader.receive(2, {
      type: "heartbeat_response",
      term: leader.state.term,
      sentAt: 5600,
      round: 0,
      promiseMs,
    });
    leader.now = 5600 + leaseMs - 1;
    ok(holds(leader));
    leader.now += 1;
    ok(!holds(leader));
  }
});

test("C01: a leader's lease expires while the leader is paused", () => {
  const leader = settledLeader();
  leader.tick(100);
  leader.receive(2, echo(1, 5100));
  leader.now += 60_000;
  ok(!holds(leader));
  leader.input({ type: "tick" });
  is(leader.state.role, "follower");
});

test("a lease needs the echo of a quorum, and an entry of the leader's own term applied", () => {
  const leader = leaderWith();
  leader.receive(2, echo(1, 5000));
  ok(!holds(leader));
  leader.receive(2, accepted(1, 1, 5000));
  ok(!holds(leader));
  leader.finish();
  ok(holds(leader));
  const five = leaderWith({ configuration: votersOf(1, 2, 3, 4, 5) });
  five.receive(2, accepted(1, 1, 4000));
  five.receive(3, accepted(1, 1, 4000));
  five.finish();
  five.receive(2, echo(1, 5000));
  ok(!holds(five));
  five.receive(4, echo(1, 5000));
  ok(holds(five));
});

test("an echo from the future extends no lease", () => {
  const leader = settledLeader();
  leader.now += 10_000;
  for (const peer of [2, 3]) leader.receive(peer, echo(1, 99_000));
  ok(!holds(leader));
});

test("a promise outlives the term in which it was given", () => {
  const member = memberWith();
  member.receive(2, heartbeat(1));
  member.receive(3, talk.vote(7, false));
  is(member.state.term, 7);
  member.now += 900;
  member.receive(3, askVote(8, [9, 9]));
  is(member.state.term, 7);
});

test("R23: after a restart a peer does not vote for one election timeout, and then does", () => {
  const member = memberWith({ term: 1 }).restarted();
  member.tick(999);
  member.receive(3, askVote(2, [9, 9]));
  member.receive(3, askVote(2, [9, 9], { pre: true }));
  member.receive(3, askVote(2, [9, 9], { transfer: 99_999 }));
  member.finish();
  ok(member.sent("vote_response").every(({ granted }) => !granted));
  member.now += 1;
  member.receive(3, askVote(2, [9, 9]));
  member.finish();
  is(member.sent("vote_response")[0]?.granted, true);
});

test("R23: a restarted peer does not campaign in its quiet period, unless it is the only voter", () => {
  const member = memberWith().restarted();
  member.campaign();
  is(member.state.term, 0);
  const alone = memberWith({ configuration: votersOf(1) }).restarted();
  alone.campaign();
  alone.finish();
  is(alone.state.role, "leader");
});

test("R23: the only voter keeps its quiet period while the removed leader may still lead", () => {
  const member = memberWith({ id: 2, configuration: votersOf(1, 2) });
  const data = encodeConfigurationEntry(
    { change: { changes: [], context: EMPTY_BYTES }, configuration: votersOf(2) },
    createWire(),
  );
  const entry = { index: LogIndex(1), term: Term(1), type: "configuration" as const, data };
  member.receive(1, { ...talk.append(1, [0, 0]), entries: [entry] });
  member.finish();
  const again = member.restarted();
  again.tick(999);
  again.campaign();
  again.finish();
  is(again.state.role, "follower");
  again.now += 1;
  again.campaign();
  again.finish();
  is(again.state.role, "leader");
});

test("R23: a group that lost power as a whole elects a leader within a few election timeouts", () => {
  const group = new Cluster();
  group.run(3000);
  for (const peer of [1, 2, 3]) group.crash(peer);
  for (const peer of [1, 2, 3]) group.restart(peer);
  group.run(4000);
  is(group.leaders().length, 1);
});

test("a newly created peer has no quiet period", () => {
  const member = newMember();
  member.receive(2, askVote(1, [0, 0]));
  member.finish();
  is(member.sent("vote_response")[0]?.granted, true);
});

test("a campaign that the driver requests does not break a promise", () => {
  const member = memberWith();
  member.receive(2, heartbeat(1));
  member.campaign();
  is(member.state.role, "follower");
  is(member.state.term, 1);
});

// Transfer (thesis, section 3.10)

test("thesis 3.10: during a transfer the leader takes no proposals and serves no lease read", () => {
  const leader = settledLeader();
  leader.tick(100);
  leader.receive(2, echo(1, 5100));
  ok(holds(leader));
  leader.input({ type: "transfer_leader", to: id(3) });
  ok(!holds(leader));
  leader.propose("a");
  equal(leader.took("proposal_dropped")[0]?.reason, "transferring");
});

test("thesis 3.10: the target is brought up to date before it is told to campaign", () => {
  const leader = settledLeader();
  leader.propose("a");
  leader.finish();
  leader.input({ type: "transfer_leader", to: id(3) });
  is(leader.sent("timeout_now").length, 0);
  leader.receive(3, accepted(1, 2));
  is(leader.sent("timeout_now")[0]?.to, 3);
});

test("thesis 3.10: the target campaigns at once, without pre-vote, and overrides the promises", () => {
  const group = new Cluster();
  group.run(3000);
  const [leader] = group.leaders();
  const target = leader === 1 ? 2 : 1;
  group.input(leader!, { type: "transfer_leader", to: id(target) });
  group.settle();
  equal(group.leaders(), [target]);
});

test("thesis 3.10: a transfer is aborted after an election timeout", () => {
  const leader = settledLeader();
  leader.input({ type: "transfer_leader", to: id(3) });
  for (let i = 0; i < 10; i++) {
    leader.tick(100);
    for (const peer of [2, 3]) leader.receive(peer, echo(1, leader.now));
  }
  leader.tick(100);
  leader.look();
  leader.propose("a");
  is(leader.took("proposed").length, 1);
});

test("a leader does not transfer to a learner, to a non-member or to itself", () => {
  const configuration = { ...votersOf(1, 2, 3), learners: [id(4)] };
  for (const to of [1, 4, 9]) {
    const leader = leaderWith({ configuration });
    leader.input({ type: "transfer_leader", to: id(to) });
    is(leader.state.transfer, undefined);
  }
});

test("R12: a peer that is no voter of the configuration in force ignores TimeoutNow", () => {
  const member = memberWith({ configuration: votersOf(2, 3) });
  member.receive(2, heartbeat(1, 0, 10));
  member.receive(2, { type: "timeout_now", term: Term(1), sentAt: 10 });
  is(member.state.role, "follower");
});

test("R12: a peer that an entry in its log removes ignores TimeoutNow, committed or not", () => {
  const change = { changes: [], context: EMPTY_BYTES };
  const data = encodeConfigurationEntry({ change, configuration: votersOf(2, 3) }, createWire());
  const entry = { index: LogIndex(1), term: Term(1), type: "configuration" as const, data };
  const member = memberWith();
  member.receive(2, { ...append(1, [0, 0]), entries: [entry] });
  member.receive(2, { type: "timeout_now", term: Term(1), sentAt: 0 });
  is(member.state.role, "follower");
});

test("C04: during a transfer the leader's messages carry the moment at which its lease ended", () => {
  const leader = settledLeader();
  leader.tick(100);
  leader.look();
  leader.input({ type: "transfer_leader", to: id(3) });
  is(leader.sent("timeout_now")[0]?.sentAt, 5100);
  leader.tick(100);
  ok(leader.sent("heartbeat_request").every(({ sentAt }) => sentAt === 5100));
});

test("C04: a voter that has heard from the leader after an aborted transfer refuses its late vote request", () => {
  const member = memberWith();
  member.receive(2, heartbeat(1, 0, 100));
  member.receive(3, askVote(2, [0, 0], { transfer: 99 }));
  is(member.state.term, 1);
  member.receive(3, askVote(2, [0, 0], { transfer: 100 }));
  member.finish();
  is(member.sent("vote_response")[0]?.granted, true);
});

test("C04: the target ignores a late TimeoutNow of an aborted transfer", () => {
  const member = memberWith();
  member.receive(2, heartbeat(1, 0, 100));
  member.receive(2, { type: "timeout_now", term: Term(1), sentAt: 99 });
  is(member.state.role, "follower");
  member.receive(2, { type: "timeout_now", term: Term(1), sentAt: 100 });
  is(member.state.role, "candidate");
});

test.run();
