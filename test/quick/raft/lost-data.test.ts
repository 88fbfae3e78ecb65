/** A member that has lost the data of its state machine, though not its log. */
import { equal, is, ok } from "uvu/assert";
import { LogIndex, PeerId, Term } from "../../../engine/base/ids.ts";
import { inForce } from "../../../engine/raft/configuration.ts";
import type { Configuration } from "../../../engine/raft/types.ts";
import { suite } from "../../harness.ts";
import { Cluster, id, votersOf } from "../../rig/raft/cluster.ts";
import {
  accepted,
  append,
  askVote,
  echo,
  heartbeat,
  leaderWith,
  memberWith,
  rejected,
} from "../../rig/raft/conversation.ts";
import type { Member } from "../../rig/raft/conversation.ts";

const test = suite("raft: lost data");
const at = (index: number, term: number): { index: LogIndex; term: Term } => ({
  index: LogIndex(index),
  term: Term(term),
});
const configuration = votersOf(1, 2, 3);

/** A follower of member 2 with five entries, of which three are applied. */
function follower(): Member {
  const log = ["a", "b", "c", "d", "e"].map((text) => [1, text] as const);
  const member = memberWith({ log, commit: 3 });
  member.tick(0);
  member.finish();
  member.receive(2, heartbeat(1));
  member.look();
  return member;
}

test("a member without data asks its leader at every heartbeat, naming what it has applied", () => {
  const member = follower();
  member.input({ type: "request_snapshot" });
  for (let i = 0; i < 2; i++) {
    member.receive(2, heartbeat(1));
    const [request] = member.sent("snapshot_request");
    equal([request?.to, request?.index], [2, 3]);
  }
});

test("a member without data applies nothing, and still acknowledges entries", () => {
  const member = follower();
  member.input({ type: "request_snapshot" });
  member.receive(2, append(1, [5, 1], [[1, "f"]], 6));
  const [write] = member.took("persist");
  member.input({ type: "persisted", ticket: write!.ticket });
  const effects = member.look();
  is(effects.filter(({ type }) => type === "apply").length, 0);
  ok(effects.some((effect) => effect.type === "send" && effect.message.type === "append_response"));
  is(member.state.commit, 6);
});

test("a snapshot at the applied index replaces the data and keeps the later entries", () => {
  const member = follower();
  member.input({ type: "request_snapshot" });
  const metadata = { ...at(3, 1), configuration };
  member.receive(2, { type: "snapshot", term: Term(1), metadata });
  const [order] = member.took("restore");
  equal(
    order?.entries.map(({ index }) => index),
    [4, 5],
  );
  is(member.state.dataLost, false);
  member.finish();
  equal([member.state.log.base, member.state.log.last, member.state.durable], [3, 5, 5]);
  member.receive(2, append(1, [5, 1], [], 5));
  equal(
    member.took("apply")[0]?.entries.map(({ index }) => index),
    [4, 5],
  );
});

test("a received snapshot is installed without an offer, but only by a member that needs it", () => {
  const received = { type: "snapshot_received", metadata: { ...at(3, 1), configuration } } as const;
  const member = follower();
  member.input(received);
  is(member.took("restore").length, 0);
  member.input({ type: "request_snapshot" });
  member.input(received);
  const [order] = member.took("restore");
  equal(
    order?.entries.map(({ index }) => index),
    [4, 5],
  );
  is(member.state.dataLost, false);
  const late = follower();
  late.input({ type: "snapshot_received", metadata: { ...at(9, 1), configuration } });
  is(late.took("restore").length, 1);
});

test("a leader without data steps down to install a received snapshot", () => {
  const leader = leaderWith({ log: [[1, "a"]] });
  leader.receive(3, accepted(2, 2));
  leader.finish();
  leader.look();
  const { applied, log } = leader.state;
  leader.input({ type: "request_snapshot" });
  const metadata = { ...at(applied, log.lastTerm), configuration };
  leader.input({ type: "snapshot_received", metadata });
  is(leader.took("restore").length, 1);
  is(leader.state.role, "follower");
});

test("a snapshot below the applied index is not installed", () => {
  const member = follower();
  member.input({ type: "request_snapshot" });
  const metadata = { ...at(2, 1), configuration };
  member.receive(2, { type: "snapshot", term: Term(1), metadata });
  is(member.took("restore").length, 0);
  is(member.state.dataLost, true);
});

test("a member that loses its data again while a snapshot is installed asks for another", () => {
  const member = follower();
  member.input({ type: "request_snapshot" });
  const metadata = { ...at(3, 1), configuration };
  member.receive(2, { type: "snapshot", term: Term(1), metadata });
  ok(member.state.restoring !== undefined);
  member.input({ type: "request_snapshot" });
  member.finish();
  is(member.state.restoring, undefined);
  member.look();
  member.receive(2, heartbeat(1));
  const [request] = member.sent("snapshot_request");
  equal([request?.to, request?.index], [2, 3]);
  member.receive(2, { type: "snapshot", term: Term(1), metadata });
  is(member.took("restore").length, 1);
});

test("a leader sends a snapshot to a member without data, and does not transfer to it", () => {
  const leader = leaderWith({ log: [[1, "a"]] });
  for (const peer of [2, 3]) leader.receive(peer, accepted(2, 2));
  leader.finish();
  leader.look();
  const { term } = leader.state;
  leader.receive(3, { type: "snapshot_request", term, index: LogIndex(1) });
  const [order] = leader.took("send_snapshot");
  equal([order?.to, order?.atLeast], [3, 1]);
  leader.input({ type: "transfer_leader", to: PeerId(3) });
  is(leader.state.transfer, undefined);
  leader.input({ type: "transfer_leader", to: PeerId(2) });
  is(leader.state.transfer?.to, 2);
});

test("a leader without data transfers its leadership, preferably to a voter with the whole log", () => {
  const leader = leaderWith({ log: [[1, "a"]] });
  leader.receive(3, accepted(2, 2));
  leader.finish();
  leader.look();
  leader.input({ type: "request_snapshot" });
  equal(leader.sent("timeout_now")[0]?.to, 3);
});

test("a leader without data finds a member that got its data elsewhere, and transfers to it", () => {
  const leader = leaderWith({ log: [[1, "a"]] });
  leader.receive(2, accepted(2, 2));
  leader.finish();
  leader.input({ type: "compact", index: LogIndex(1) });
  leader.receive(2, { type: "snapshot_request", term: Term(2), index: LogIndex(1) });
  leader.input({ type: "request_snapshot" });
  leader.look();
  leader.receive(3, rejected(2, 1, [0, 0]));
  is(leader.took("send_snapshot")[0]?.to, 3);
  leader.input({ type: "snapshot_sent", peer: PeerId(3), index: LogIndex(0), ok: false });
  equal(leader.sent("append_request"), [], "not more often than heartbeats");
  // Meanwhile its store has applied the split that creates it.
  leader.receive(3, echo(2, 0));
  const [probe] = leader.sent("append_request");
  equal([probe?.to, probe?.previousIndex], [3, 1]);
  leader.receive(3, accepted(2, 2));
  leader.tick(leader.state.config.heartbeatMs);
  is(leader.sent("timeout_now")[0]?.to, 3);
});

test("a leader that loses its data while it sends a snapshot probes the receiver again", () => {
  const leader = leaderWith({ log: [[1, "a"]] });
  leader.receive(2, accepted(2, 2));
  leader.finish();
  leader.input({ type: "compact", index: LogIndex(1) });
  leader.receive(3, rejected(2, 1, [0, 0]));
  is(leader.took("send_snapshot")[0]?.to, 3);
  leader.input({ type: "request_snapshot" });
  leader.look();
  leader.receive(3, echo(2, 0));
  const [probe] = leader.sent("append_request");
  equal([probe?.to, probe?.previousIndex], [3, 1]);
});

test("a leader without data transfers to an outgoing voter if no other voter has the data", () => {
  const joint = { ...votersOf(1), outgoing: [1, 2].map(id), autoLeave: true };
  const leader = leaderWith({ configuration: joint, log: [[1, "a"]] });
  // The configuration is not committed yet: else it would have been left.
  leader.receive(2, accepted(2, 1));
  leader.finish();
  leader.input({ type: "request_snapshot" });
  is(leader.state.transfer?.to, 2);
});

/** A leader without data, after enough heartbeats for all members to have responded. */
function afterLoss(members: Configuration, dataLost: readonly number[], beats: number): Member {
  const leader = leaderWith({ configuration: members, log: [[1, "a"]] });
  leader.input({ type: "request_snapshot" });
  for (let beat = 0; beat < beats; beat++) {
    const { term, peers, log, config } = leader.state;
    for (const peer of dataLost) {
      leader.receive(peer, { type: "snapshot_request", term, index: LogIndex(1) });
    }
    for (const { peer } of peers) leader.receive(peer, accepted(term, log.last));
    leader.finish();
    leader.tick(config.heartbeatMs);
  }
  return leader;
}

const votersAt = ({ state }: Member): readonly number[] =>
  inForce(state.history).configuration.voters;

test("if no voter has its data, a learner that has is promoted and becomes the transfer's target", () => {
  const leader = afterLoss({ ...votersOf(1), learners: [2, 3].map(id) }, [2], 3);
  equal(votersAt(leader), [1, 3]);
  is(leader.state.transfer?.to, 3);
});

test("a joint configuration without data is left before a learner is promoted", () => {
  const joint = { ...votersOf(1), outgoing: [1, 2].map(id), learners: [id(3)], autoLeave: true };
  equal(votersAt(afterLoss(joint, [2], 4)), [1, 3]);
});

test("no learner is promoted if a voter has its data, or if no learner has", () => {
  const members = { ...votersOf(1, 2), learners: [id(3)] };
  equal(votersAt(afterLoss(members, [], 30)), [1, 2]);
  equal(votersAt(afterLoss(members, [2, 3], 30)), [1, 2]);
});

test("a member without data is elected only if its log is more up to date", () => {
  const member = memberWith({ log: [[1, "a"]] });
  member.tick(5000);
  member.grantPreVotes();
  member.input({ type: "request_snapshot" });
  is(member.sent("vote_request").length, 0);
  member.finish();
  ok(member.sent("vote_request").length > 0);
  const other = memberWith({ log: [[1, "a"]] });
  const request = askVote(2, [1, 1], { priority: -(2 ** 31) });
  other.receive(3, request);
  is(other.sent("vote_response")[0]?.granted, false);
});

test("a leader and a follower that have lost their data get it from the third member", () => {
  const group = new Cluster();
  group.elect(1);
  for (let i = 0; i < 5; i++) group.propose(1, `${i}`);
  group.settle();
  group.lose(1);
  group.lose(2);
  group.run(4000);
  equal(group.leaders(), [3]);
  group.propose(3, "5");
  group.run(500);
  for (const peer of [1, 2, 3]) is(group.log(peer), "0 1 2 3 4 5");
});

test("a member that lost its data and crashes asks again", () => {
  const group = new Cluster();
  group.elect(1);
  group.propose(1, "0");
  group.settle();
  group.crash(1);
  group.elect(2);
  group.restart(1);
  group.lose(1);
  group.crash(1);
  group.restart(1);
  group.run(4000);
  is(group.state(1).dataLost, false);
  is(group.log(1), "0");
});

test.run();
