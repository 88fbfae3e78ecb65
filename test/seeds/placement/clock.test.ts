/** A value expires when timestamps reach its time. These tests compare that with true time. */
import * as assert from "uvu/assert";
import { describeProblems } from "../../../engine/base/problems.ts";
import { Timestamp } from "../../../engine/protocol/gen/pdpb.ts";
import { suite } from "../../harness.ts";
import { withExpiry } from "../../rig/placement/clock-kit.ts";
import { bootstrapped, type Cluster } from "../../rig/placement/cluster.ts";

const test = suite("placement/clock");
const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];

const timeOf = (cluster: Cluster): number =>
  cluster.call("Tso", { count: 1, dcLocation: "" }).timestamp!.physical;

/** How far a new timestamp is ahead of the first member's wall clock. */
const leadMs = (cluster: Cluster): number =>
  timeOf(cluster) - cluster.clock(cluster.node(1)).wallMs;

function problemsOf(cluster: Cluster): string {
  const id = cluster.leader();
  return describeProblems(cluster.stateOf(id).problems, cluster.clock(cluster.node(id))).join();
}

/**
 * Takes timestamps before `event` and for 4 s after it. Between any two, they must advance as true
 * time does. `event` may return the true time that has passed beside the cluster's.
 */
function keepsTime(cluster: Cluster, event: () => number | void): void {
  cluster.run(1500);
  const errors = [timeOf(cluster) - cluster.nowMs];
  const skippedMs = event() ?? 0;
  for (let i = 0; i < 16; i++) {
    errors.push(timeOf(cluster) - cluster.nowMs - skippedMs);
    cluster.run(250);
  }
  const spreadMs = Math.max(...errors) - Math.min(...errors);
  assert.ok(spreadMs <= 1000, `a life is wrong by ${spreadMs} ms`);
}

function step(cluster: Cluster, ms: number): void {
  for (const node of cluster.nodes) node.wallOffsetMs += ms;
}

function restart(cluster: Cluster, stepMs: number): void {
  for (const { id } of cluster.nodes) cluster.crash(id);
  step(cluster, stepMs);
  for (const { id } of cluster.nodes) cluster.start(id);
}

function transfer(cluster: Cluster, to: number): void {
  cluster.order(cluster.leader(), { type: "transfer_leadership", to: cluster.node(to).id });
  cluster.until(() => cluster.leader() === to);
}

const followerOf = (cluster: Cluster): number => (cluster.leader() % 3) + 1;

for (const size of [1, 3]) {
  test(`time is kept through a pause, a suspension and restarts of ${size} members`, () => {
    const cluster = bootstrapped(size);
    keepsTime(cluster, () => {
      for (const node of cluster.nodes) node.pausedUntilMs = cluster.nowMs + 12_000;
      cluster.run(12_000);
    });
    for (const ms of [2000, 8 * HOUR]) keepsTime(cluster, () => (step(cluster, ms), ms));
    for (const ms of [0, HOUR]) keepsTime(cluster, () => (restart(cluster, ms), ms));
    assert.is(problemsOf(cluster), "");
  });

  test(`time is kept while the clocks of ${size} members are behind, and that is reported`, () => {
    const cluster = bootstrapped(size);
    keepsTime(cluster, () => step(cluster, -DAY));
    assert.match(problemsOf(cluster), /differ from the clock: PD: they are 86\d{3} s ahead/);
    keepsTime(cluster, () => (step(cluster, HOUR), HOUR));
    keepsTime(cluster, () => (restart(cluster, 20 * HOUR), 20 * HOUR));
    keepsTime(cluster, () => restart(cluster, 0));
  });

  test(`no time passes when the clocks of ${size} members are put right`, () => {
    const cluster = bootstrapped(size);
    for (const ms of [8000, 50 * 365 * DAY]) {
      keepsTime(cluster, () => step(cluster, -ms));
      keepsTime(cluster, () => step(cluster, ms));
      assert.is(problemsOf(cluster), "");
    }
  });

  test(`${size} members that stop while their clocks are set back lose at most that outage`, () => {
    for (let seed = 1; seed <= 6; seed++) {
      const cluster = bootstrapped(size, seed);
      cluster.run(1500);
      const stoppedAtMs = cluster.nowMs;
      restart(cluster, -DAY);
      timeOf(cluster);
      const outageMs = cluster.nowMs - stoppedAtMs;
      cluster.run(1500);
      // No clock has measured the outage, so timestamps catch up only when the clocks are right.
      const lostMs = DAY - leadMs(cluster);
      assert.ok(lostMs >= -1000 && lostMs <= outageMs, `${lostMs} ms of ${outageMs} are lost`);
      keepsTime(cluster, () => (restart(cluster, DAY), lostMs));
      assert.ok(Math.abs(leadMs(cluster)) < 100);
    }
  });
}

test("one wrong clock of three changes nothing, also in a new leader, and is reported", () => {
  for (const ms of [DAY, -DAY]) {
    const cluster = bootstrapped(3);
    const wrong = cluster.node(cluster.leader());
    keepsTime(cluster, () => void (wrong.wallOffsetMs = ms));
    assert.match(problemsOf(cluster), `member pd-${wrong.id}: it is 86400 s`);
    keepsTime(cluster, () => transfer(cluster, followerOf(cluster)));
    keepsTime(cluster, () => transfer(cluster, wrong.id));
    keepsTime(cluster, () => restart(cluster, 0));
    keepsTime(cluster, () => cluster.crash(cluster.leader()));
  }
});

/** Member 1 runs beside member 2 after an outage of all, and then member 3 returns. */
function leadsAfterOutage(cluster: Cluster, whileDown: () => void): readonly number[] {
  const trueLeadMs = (): number => timeOf(cluster) - cluster.clock(cluster.node(2)).wallMs;
  cluster.run(2000);
  for (const { id } of cluster.nodes) cluster.crash(id);
  whileDown();
  cluster.nowMs += 20_000;
  for (const id of [1, 2]) cluster.start(id);
  const before = trueLeadMs();
  cluster.start(3);
  cluster.run(5000);
  return [before, trueLeadMs()].map((ms) => Math.round(ms / 1000) || 0);
}

test("beside a stopped member, a clock that is known or proved to be slow does not count", () => {
  const known = withExpiry(bootstrapped(3, 1, { checkpointEntries: 4 }));
  known.node(1).wallOffsetMs = -10_000;
  assert.equal(
    leadsAfterOutage(known, () => {}),
    [0, 0],
  );

  for (const ms of [-HOUR, HOUR]) {
    const cluster = withExpiry(bootstrapped(3));
    assert.equal(
      leadsAfterOutage(cluster, () => (cluster.node(1).wallOffsetMs = ms)),
      [0, 0],
    );
    assert.match(problemsOf(cluster), "member pd-1: it is 3600 s");
  }
});

test("timestamps that have followed a slow clock catch up only if no value expires", () => {
  const plain = bootstrapped(3);
  assert.equal(
    leadsAfterOutage(plain, () => (plain.node(1).wallOffsetMs = -10_000)),
    [-10, 0],
  );
  const cluster = withExpiry(bootstrapped(3, 1, { checkpointEntries: 4 }));
  assert.equal(
    leadsAfterOutage(cluster, () => (cluster.node(1).wallOffsetMs = -10_000)),
    [-10, -10],
  );
  keepsTime(cluster, () => restart(cluster, 0));
  assert.match(problemsOf(cluster), /they are 10 s behind.*reset-ts/);
  const maxTs = Timestamp.make({ physical: cluster.clock(cluster.node(2)).wallMs });
  cluster.call("SyncMaxTS", { maxTs, skipCheck: true });
  keepsTime(cluster, () => restart(cluster, 0));
  assert.not.match(problemsOf(cluster), "differ from the clock");
});

test("a new leader with a fast clock grants nothing until it has heard another clock", () => {
  const cluster = bootstrapped(3);
  cluster.run(2000);
  for (const { id } of cluster.nodes) cluster.crash(id);
  cluster.holds = (_, { type }) => type === "clock";
  for (const { id } of cluster.nodes) cluster.start(id);
  cluster.until(() => cluster.nodes.some(({ state }) => state?.leadership !== undefined));
  const leader = cluster.nodes.find(({ state }) => state?.leadership !== undefined)!;
  leader.wallOffsetMs = HOUR;
  cluster.run(200);
  cluster.holds = () => false;
  cluster.run(1000);
  assert.ok(Math.abs(timeOf(cluster) - cluster.clock(leader).wallMs + HOUR) <= 1000);
});

test("a new leader waits for the end of a long window", () => {
  const cluster = bootstrapped(3, 1, { windowMs: 3000 });
  for (let i = 0; i < 3; i++) keepsTime(cluster, () => transfer(cluster, followerOf(cluster)));
});

test("time is kept after the oracle was moved ahead, also by the next leader", () => {
  const cluster = bootstrapped(3, 1, { checkpointEntries: 4 });
  const maxTs = Timestamp.make({ physical: timeOf(cluster) + HOUR });
  cluster.call("SyncMaxTS", { maxTs, skipCheck: true });
  keepsTime(cluster, () => cluster.crash(cluster.leader()));
});

test("an offset shrinks by 0.05 % of the time", () => {
  const cluster = bootstrapped();
  step(cluster, -MINUTE);
  const before = leadMs(cluster);
  cluster.run(MINUTE);
  assert.ok(Math.abs(before - leadMs(cluster) - 30) <= 1);
});

test("a disk that is slower than a window is long delays timestamps, and none is old", () => {
  const cluster = bootstrapped();
  const node = cluster.node(1);
  const request = { header: cluster.header(), count: 1, dcLocation: "" };
  let granted = 0;
  for (let i = 0; i < 200; i++) {
    node.isDiskStalled = i % 25 !== 0;
    const [askedMs, ticket] = [cluster.clock(node).wallMs, cluster.send(1, "Tso", request)];
    cluster.run(5);
    node.isDiskStalled = true;
    cluster.run(95);
    const answer = cluster.answers.get(ticket);
    if (answer?.type !== "reply" || answer.reply.method !== "Tso") continue;
    assert.ok(answer.reply.response.timestamp!.physical >= askedMs);
    if (i >= 100) granted += 1;
  }
  assert.ok(granted >= 20, `${granted} of 100`);
});

test("many quick crashes leave the oracle at most a second ahead, and timestamps rise", () => {
  const { raft } = bootstrapped().config(1);
  const cluster = bootstrapped(1, 1, { raft: { ...raft, heartbeatMs: 1 } });
  let last = 0;
  for (let start = 0; start < 50; start++) {
    restart(cluster, 0);
    const physical = timeOf(cluster);
    assert.ok(physical > last);
    last = physical;
    assert.ok(leadMs(cluster) <= 1000, `after ${start} starts`);
  }
});

test("readings that were delayed do not count as slow clocks", () => {
  for (const count of [1, 3]) {
    const cluster = withExpiry(bootstrapped(3));
    cluster.run(2000);
    const fromMs = cluster.nowMs;
    cluster.holds = (_, { type }) => type === "clock";
    cluster.run(5000);
    // Only the oldest arrive, as when the leader was cut off during a pause.
    cluster.holds = ({ at }, { type }) => type === "clock" && at > fromMs + count * 550;
    for (let i = 0; i < 8; i++) {
      cluster.run(250);
      assert.ok(Math.abs(leadMs(cluster)) < 100);
      assert.is(cluster.stateOf(cluster.leader()).leadership?.oracle.estimate.offsetMs, 0);
    }
  }
});

test("a new leader does not follow a first reading that was delayed", () => {
  const cluster = withExpiry(bootstrapped(3));
  cluster.run(2000);
  const fromMs = cluster.nowMs;
  cluster.holds = (_, { type }) => type === "clock";
  restart(cluster, 0);
  cluster.crash(3);
  cluster.run(8000);
  cluster.holds = ({ at }, { type }) => type === "clock" && at > fromMs + 3000;
  cluster.run(100);
  cluster.holds = () => false;
  cluster.run(2000);
  assert.ok(Math.abs(leadMs(cluster)) < 100);
});

test.run();
