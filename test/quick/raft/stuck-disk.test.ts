/** A leader whose disk completes no writes, while the followers' disks do. */
import { equal, is } from "uvu/assert";
import { suite } from "../../harness.ts";
import { accepted, echo, settledLeader, ticket } from "../../rig/raft/conversation.ts";
import type { Member } from "../../rig/raft/conversation.ts";

const test = suite("raft: stuck disk");

/** Runs heartbeats that `peers` answer, and returns the targets of `TimeoutNow`. */
function tellsToCampaign(
  leader: Member,
  heartbeats: number,
  peers = [2, 3],
): (number | undefined)[] {
  const told: (number | undefined)[] = [];
  for (let i = 0; i < heartbeats; i++) {
    leader.tick(100);
    for (const peer of peers) leader.receive(peer, echo(1, leader.now));
    told.push(leader.sent("timeout_now")[0]?.to);
  }
  return told.filter((peer) => peer !== undefined);
}

test("a leader with a stuck disk transfers its leadership within two election timeouts", () => {
  const leader = settledLeader();
  leader.propose("a");
  for (const peer of [2, 3]) leader.receive(peer, accepted(1, 2));
  equal([leader.state.commit, leader.state.durable], [2, 1]);
  equal(tellsToCampaign(leader, 9), []);
  const [first] = tellsToCampaign(leader, 11);
  is(first, 2);
});

test("a leader with a stuck disk transfers to the only follower that it reaches", () => {
  const leader = settledLeader();
  leader.propose("a");
  leader.receive(3, accepted(1, 2));
  is(leader.state.commit, 1);
  equal(tellsToCampaign(leader, 9, [3]), []);
  is(tellsToCampaign(leader, 11, [3])[0], 3);
});

test("a slow disk that makes progress causes no transfer", () => {
  const leader = settledLeader();
  for (let i = 0; i < 30; i++) {
    leader.propose(`${i}`);
    for (const peer of [2, 3]) leader.receive(peer, accepted(1, i + 2));
    // Always some writes behind the others.
    if (i > 3) leader.input({ type: "persisted", ticket: ticket(leader.state.durableTicket + 1) });
    equal(tellsToCampaign(leader, 1), []);
  }
});

test("a leader does not transfer if its followers have not written the entries either", () => {
  const leader = settledLeader();
  leader.propose("a");
  equal(tellsToCampaign(leader, 30), []);
});

test("a leader with a stuck disk retries a failed transfer", () => {
  const leader = settledLeader();
  leader.propose("a");
  for (const peer of [2, 3]) leader.receive(peer, accepted(1, 2));
  const told = tellsToCampaign(leader, 40);
  equal([told.length > 2, leader.state.role], [true, "leader"]);
  leader.finish();
  tellsToCampaign(leader, 10);
  equal(tellsToCampaign(leader, 20), []);
  is(leader.state.applied, 2);
});

test.run();
