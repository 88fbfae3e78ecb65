import * as assert from "uvu/assert";
import { describeProblems } from "../../engine/base/problems.ts";
import { suite } from "../harness.ts";
import { bootstrapped, type Cluster } from "./cluster.ts";

const test = suite("placement/clock");

/** How far a new timestamp is ahead of the member's wall clock. */
function leadMs(cluster: Cluster): number {
  const { timestamp } = cluster.call("Tso", { count: 1, dcLocation: "" });
  return timestamp!.physical - cluster.clock(cluster.node(1)).wallMs;
}

const problemsOf = (cluster: Cluster): string =>
  describeProblems(cluster.stateOf(1).problems, cluster.clock(cluster.node(1))).join();

test("a clock that was a minute slow is followed within seconds", () => {
  const cluster = bootstrapped();
  cluster.node(1).wallOffsetMs += 60_000;
  cluster.run(2000);
  assert.ok(Math.abs(leadMs(cluster)) < 100);
  assert.is(problemsOf(cluster), "");
});

test("a step of a day is reported, and leaves little behind if it is put right soon", () => {
  const cluster = bootstrapped();
  cluster.node(1).wallOffsetMs += 86_400_000;
  cluster.run(4000);
  assert.match(problemsOf(cluster), /differ from the clock: PD: they are 86\d{3} s behind/);
  cluster.node(1).wallOffsetMs -= 86_400_000;
  cluster.run(100);
  assert.ok(leadMs(cluster) < 4200);
  assert.is(problemsOf(cluster), "");
});

test("a clock that is set back is reported until it has caught up", () => {
  const cluster = bootstrapped();
  cluster.node(1).wallOffsetMs -= 8000;
  cluster.run(4000);
  assert.match(problemsOf(cluster), /they are 6 s ahead/);
  cluster.run(3000);
  assert.is(problemsOf(cluster), "");
});

test("many quick crashes leave the oracle about one window ahead, and timestamps rise", () => {
  const { raft } = bootstrapped().config(1);
  const cluster = bootstrapped(1, 1, { raft: { ...raft, heartbeatMs: 1 } });
  let last = 0;
  for (let start = 0; start < 50; start++) {
    cluster.crash(1);
    cluster.start(1);
    const { physical } = cluster.call("Tso", { count: 1, dcLocation: "" }).timestamp!;
    assert.ok(physical > last);
    last = physical;
    assert.ok(leadMs(cluster) <= 3100, `after ${start} starts`);
  }
});

test.run();
