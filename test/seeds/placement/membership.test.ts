/** Members that lose their directories: what they must not do, and how they are replaced. */
import * as assert from "uvu/assert";
import { PeerId, Ticket } from "../../../engine/base/ids.ts";
import { createWire } from "../../../engine/base/wire.ts";
import { generationOf, MOST_REPLACEMENTS } from "../../../engine/placement/catalog/peers.ts";
import { catalogOf, isLeader, membersOf } from "../../../engine/placement/index.ts";
import type { PlacementMessage } from "../../../engine/placement/index.ts";
import { identityOf } from "../../../engine/placement/open.ts";
import { open } from "../../../engine/storage/open.ts";
import { step } from "../../../engine/storage/storage.ts";
import type { StorageInput } from "../../../engine/storage/types.ts";
import { suite } from "../../harness.ts";
import { bootstrapped, Cluster } from "../../rig/placement/cluster.ts";
import { storeOf } from "../../rig/placement/region-kit.ts";

const test = suite("placement/membership");

const NO_PART = "this member cannot join the cluster";

const leads = (cluster: Cluster, id: number): boolean => {
  const { state } = cluster.node(id);
  return state !== undefined && isLeader(state);
};

const isJoined = (cluster: Cluster, id: number): boolean =>
  cluster.stateOf(id).joining === undefined;

const othersOf = (id: number): [number, number] =>
  [1, 2, 3].filter((other) => other !== id) as [number, number];

/** Whether the member has a peer that votes, and all that was committed `ms` ago. */
function isWhole(cluster: Cluster, id: number): boolean {
  const leader = cluster.stateOf(cluster.leader());
  const { applied, catalog, joining } = cluster.stateOf(id);
  const [peer] = catalog.peers.filter((one) => one.id % 2 ** 48 === id);
  return (
    joining === undefined && peer?.role === "voter" && applied.index + 5 > leader.applied.index
  );
}

const putStore = (cluster: Cluster, id: number): void => {
  const { header } = cluster.call("PutStore", { store: storeOf(id) });
  assert.is(header?.error, undefined);
};

test("an empty member never votes for who lacks what its old directory had", () => {
  const cluster = bootstrapped(3);
  const leader = cluster.leader();
  const [lagging, lost] = othersOf(leader);
  cluster.isolated.add(lagging);
  putStore(cluster, 2);
  cluster.crash(leader);
  cluster.wipe(lost);
  cluster.isolated.delete(lagging);
  cluster.start(lost);
  cluster.run(20_000);
  assert.not(leads(cluster, lagging) || leads(cluster, lost));

  // Who has it all comes back, and the two of them go on.
  cluster.start(leader);
  assert.is(cluster.leader(), leader);
  assert.is(catalogOf(cluster.stateOf(leader)).stores.length, 2);
  assert.ok(cluster.logs.includes(`${lost} ${NO_PART}`), cluster.logs.join("\n"));
});

test("a lost member is removed, returns with an empty directory, and counts again", () => {
  const cluster = bootstrapped(3);
  for (const lost of [1, 2, 3, 2]) {
    const [, other] = othersOf(lost);
    cluster.wipe(lost);
    cluster.start(lost);
    cluster.run(3_000);
    assert.not(isJoined(cluster, lost));
    const order = { type: "remove_member", member: PeerId(lost) } as const;
    const answer = cluster.order(cluster.leader(), order);
    assert.is(answer.type === "admin_done" && answer.message, "");
    cluster.until(() => isWhole(cluster, lost));

    // It is one of a majority, after a restart too.
    cluster.crash(lost);
    cluster.start(lost);
    cluster.crash(other);
    putStore(cluster, cluster.nowMs);
    cluster.start(other);
    cluster.until(() => isWhole(cluster, other));
  }
  const { peers } = catalogOf(cluster.stateOf(cluster.leader()));
  assert.equal(
    peers.map(({ id }) => generationOf(id)),
    [1, 2, 1],
  );
});

test("a new peer that is away keeps no other one from its vote", () => {
  const cluster = bootstrapped(5);
  const leader = cluster.leader();
  const [away, back] = othersOf(leader);
  const remove = (lost: number): void => {
    cluster.wipe(lost);
    cluster.start(lost);
    cluster.run(3_000);
    const answer = cluster.order(leader, { type: "remove_member", member: PeerId(lost) });
    assert.is(answer.type === "admin_done" && answer.message, "");
  };
  const roleOf = (id: number): string | undefined =>
    catalogOf(cluster.stateOf(leader)).peers.find((one) => one.id % 2 ** 48 === id)?.role;
  remove(away);
  cluster.until(() => roleOf(away) === "learner");
  cluster.crash(away);
  remove(back);
  cluster.until(() => isWhole(cluster, back));
  assert.is(roleOf(away), "learner");
});

test("a member is replaced though it, or all, lose power at any moment of it", () => {
  for (let ms = 5; ms <= 400; ms += 5) {
    for (const victims of [[3], [1, 2, 3]]) {
      const cluster = bootstrapped(3, ms);
      cluster.wipe(3);
      cluster.run(2_000);
      cluster.order(cluster.leader(), { type: "remove_member", member: PeerId(3) });
      cluster.start(3);
      cluster.run(ms);
      for (const id of victims) cluster.crash(id);
      for (const id of victims) cluster.start(id);
      cluster.until(() => isWhole(cluster, 3));
      putStore(cluster, 2);
    }
  }
});

test("a new peer that knows a term and nothing else is itself again after a crash", () => {
  const cluster = bootstrapped(3);
  cluster.wipe(3);
  cluster.run(2_000);
  cluster.order(cluster.leader(), { type: "remove_member", member: PeerId(3) });
  cluster.holds = ({ to }, message) => to === 3 && message.type === "snapshot";
  cluster.start(3);
  cluster.until(() => cluster.stateOf(3).raft.durableHardState.term > 0);
  const { id } = cluster.stateOf(3).raft.config;
  cluster.crash(3);
  cluster.start(3);
  cluster.holds = () => false;
  cluster.until(() => isWhole(cluster, 3));
  assert.is(cluster.stateOf(3).raft.config.id, id);
});

test("what a lost peer has acknowledged does not count for the next one", () => {
  const cluster = bootstrapped(3);
  const leader = cluster.leader();
  const [lost] = othersOf(leader);
  let promise: PlacementMessage | undefined;
  cluster.holds = ({ from, to }, message) => {
    const isPromise = message.type === "raft" && message.message.type === "append_response";
    if (isPromise && from === lost && to === leader) promise = message;
    return message.type === "snapshot";
  };
  putStore(cluster, 2);
  cluster.run(200);
  cluster.wipe(lost);
  cluster.run(2_500);
  cluster.order(leader, { type: "remove_member", member: PeerId(lost) });
  cluster.start(lost);
  cluster.until(() => isJoined(cluster, lost));
  // Late, and in the same term.
  assert.ok(promise !== undefined);
  cluster.node(leader).inputs.push({ type: "received", from: PeerId(lost), message: promise });
  cluster.run(200);
  const { id } = cluster.stateOf(lost).raft.config;
  const known = cluster.stateOf(leader).raft.peers.find(({ peer }) => peer === id);
  assert.is(known?.matched, 0);
});

test("a removed member is not named to clients until it returns", () => {
  const cluster = bootstrapped(3);
  const leader = cluster.leader();
  const [lost] = othersOf(leader);
  cluster.wipe(lost);
  cluster.run(3_000);
  cluster.order(leader, { type: "remove_member", member: PeerId(lost) });
  assert.is(cluster.call("GetMembers", {}).members.length, 2);
  assert.is(membersOf(cluster.stateOf(leader)).length, 2);
  cluster.start(lost);
  cluster.until(() => cluster.call("GetMembers", {}).members.length === 3);
});

test("only a member that is lost can be removed, and only once", () => {
  const cluster = bootstrapped(3);
  const leader = cluster.leader();
  const [lost, other] = othersOf(leader);
  const remove = (member: number): string => {
    const answer = cluster.order(leader, { type: "remove_member", member: PeerId(member) });
    return answer.type === "admin_done" ? answer.message : answer.type;
  };
  assert.match(remove(other), "is still reachable");
  assert.match(remove(leader), "is still reachable");
  assert.match(remove(9), "there is no member 9");
  cluster.wipe(lost);
  cluster.run(3_000);
  assert.is(remove(lost), "");
  assert.match(remove(lost), "is removed already");
});

test("a member can be replaced as often as its peers can be told apart", () => {
  const cluster = bootstrapped(3);
  const answers: string[] = [];
  for (let times = 0; times <= MOST_REPLACEMENTS; times++) {
    cluster.wipe(3);
    cluster.run(2_500);
    const answer = cluster.order(cluster.leader(), { type: "remove_member", member: PeerId(3) });
    answers.push(answer.type === "admin_done" ? answer.message : answer.type);
    cluster.start(3);
    if (times < MOST_REPLACEMENTS) cluster.until(() => isWhole(cluster, 3));
  }
  assert.match(answers.pop() ?? "", "was replaced 31 times");
  assert.ok(answers.every((message) => message === ""));
});

test("a removed member that still has its data stays out of the group, and logs why", () => {
  const cluster = bootstrapped(3);
  const leader = cluster.leader();
  const [away] = othersOf(leader);
  cluster.crash(away);
  cluster.run(3_000);
  cluster.order(leader, { type: "remove_member", member: PeerId(away) });
  cluster.start(away);
  cluster.run(5_000);
  const { peers } = catalogOf(cluster.stateOf(cluster.leader()));
  assert.is(peers.find(({ id }) => id === away)?.role, "removed");

  cluster.wipe(away);
  cluster.start(away);
  cluster.until(() => isWhole(cluster, away));
});

test("a cluster is founded when all its members have been there, and not before", () => {
  for (const missing of [1, 2, 3]) {
    const cluster = new Cluster(3, missing);
    cluster.isolated.add(missing);
    cluster.run(10_000);
    for (const id of [1, 2, 3]) assert.not(isJoined(cluster, id));
    const waits = "a new cluster waits until all its members have been started";
    assert.ok(cluster.logs.includes(`${missing === 1 ? 2 : 1} ${waits}`));
    cluster.isolated.delete(missing);
    cluster.leader();
  }
});

test("a cluster is founded though its members lose power at any moment of it", () => {
  for (let ms = 5; ms <= 250; ms += 5) {
    for (const victims of [[1], [2], [1, 2, 3]]) {
      const cluster = new Cluster(3, ms);
      cluster.run(ms);
      for (const id of victims) cluster.crash(id, ms % 2 === 0 ? "power" : "process");
      for (const id of victims) cluster.start(id);
      cluster.leader();
      cluster.until(() => [1, 2, 3].every((id) => isWhole(cluster, id)));
      assert.not(
        cluster.logs.some((line) => line.includes(NO_PART)),
        cluster.logs.join("\n"),
      );
    }
  }
});

test("a founder that loses its disk does not found the cluster again", () => {
  for (let lateMs = 0; lateMs <= 1_400; lateMs += 20) {
    const cluster = new Cluster(3, lateMs);
    let releasedMs = Number.POSITIVE_INFINITY;
    // What it has written down reaches one of the others late, and the third never.
    cluster.holds = ({ from, to }, message) =>
      message.type === "hello" &&
      message.peers.length > 0 &&
      from === 1 &&
      message.directory === founder &&
      (to === 3 || cluster.nowMs < releasedMs);
    cluster.until(() => cluster.stateOf(1).directory !== 0);
    const founder = cluster.stateOf(1).directory;
    cluster.until(() => isJoined(cluster, 1));
    cluster.run(20);
    cluster.wipe(1);
    cluster.start(1);
    releasedMs = cluster.nowMs + lateMs;
    cluster.run(5_000);
    const founded = [1, 2, 3].filter((id) => isJoined(cluster, id));
    const lists = founded.map((id) => JSON.stringify(catalogOf(cluster.stateOf(id)).peers));
    assert.is(new Set(lists).size, 1, lists.join("\n"));
    assert.not(founded.includes(1));
  }
});

test("an invitation that comes again does not let an empty member vote", () => {
  const cluster = new Cluster(3, 1);
  let invitation: PlacementMessage | undefined;
  cluster.holds = ({ from, to }, message) => {
    const isInvitation = message.type === "hello" && message.directory !== 0 && from === 1;
    if (isInvitation && to === 3) invitation ??= message;
    return false;
  };
  cluster.leader();
  cluster.wipe(3);
  cluster.start(3);
  assert.ok(invitation !== undefined);
  cluster.node(3).inputs.push({ type: "received", from: PeerId(1), message: invitation });
  cluster.until(() => cluster.stateOf(3).directory !== 0);
  cluster.run(10_000);
  assert.not(isJoined(cluster, 3));
});

test("directories from before directory numbers still work, and are recognized by having none", () => {
  const cluster = new Cluster(3, 1);
  for (const { id, disk } of cluster.nodes) {
    cluster.wipe(id);
    const config = cluster.config(id);
    const opened = open(disk, config.storage, createWire());
    assert.ok(opened.ok);
    if (!opened.ok) return;
    const identity = identityOf(config, { directory: 0, founder: 0 });
    const inputs: readonly StorageInput[] = [
      { type: "identify", identity, salt: id, ticket: Ticket(1) },
      { type: "turn_ended" },
    ];
    let { state } = opened;
    for (const input of inputs) {
      const next = step(state, input);
      state = next.state;
      for (const effect of next.effects) if (effect.type === "write") disk.submit(effect);
    }
    disk.start(() => 0);
    disk.finish(() => 0);
  }
  for (const id of [1, 2, 3]) cluster.start(id);
  for (const id of [1, 2, 3]) assert.ok(isJoined(cluster, id));
  const leader = cluster.leader();
  const [lost] = othersOf(leader);
  cluster.wipe(lost);
  cluster.start(lost);
  cluster.run(5_000);
  assert.not(isJoined(cluster, lost));
  cluster.order(leader, { type: "remove_member", member: PeerId(lost) });
  cluster.until(() => isWhole(cluster, lost));
});

test("a leader that removes itself reports success, although it steps down first", () => {
  const cluster = bootstrapped(3);
  cluster.run(1_000);
  const leader = cluster.leader();
  const answer = cluster.order(leader, {
    type: "remove_member",
    member: PeerId(leader),
    running: true,
  });
  assert.equal(answer.type === "admin_done" && [answer.ok, answer.message], [true, ""]);
  assert.equal(cluster.stateOf(leader).awaitedRemovals, []);
});

test("a removal that does not commit is refused once the wait has ended", () => {
  const cluster = bootstrapped(3);
  cluster.run(1_000);
  const leader = cluster.leader();
  cluster.isolated.add(leader);
  const answer = cluster.order(leader, {
    type: "remove_member",
    member: PeerId(leader),
    running: true,
  });
  assert.equal(answer.type === "admin_done" && [answer.ok, answer.message], [false, "not leader"]);
});

test.run();
