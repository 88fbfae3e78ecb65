/** Members that cannot count towards a quorum are named, and only those. */
import { equal } from "uvu/assert";
import { MemberChecks } from "../../../server/peers/member-problems.ts";
import { suite } from "../../harness.ts";
import { bootstrapped, type Cluster } from "../../rig/placement/cluster.ts";

const test = suite("runtime/member-problems");

/** What member `id` reports after checking twice a second for 12 s. */
function reportOf(cluster: Cluster, id: number): object {
  const checks = new MemberChecks();
  let problems = {};
  for (let i = 0; i < 24; i++) {
    cluster.run(500);
    const nowMs = cluster.clock(cluster.node(id)).monotonicMs;
    problems = Object.fromEntries(checks.problems(cluster.stateOf(id), nowMs));
  }
  return problems;
}

test("a follower that is cut off, or whose disk hangs, is reported until it recovers", () => {
  const cluster = bootstrapped(3);
  const leader = cluster.leader();
  const follower = (leader % 3) + 1;
  const name = `pd-${follower}`;
  equal(reportOf(cluster, leader), {});
  cluster.isolated.add(follower);
  equal(reportOf(cluster, leader), { [name]: "does not answer the leader's Raft messages" });
  equal(reportOf(cluster, follower), { [name]: "knows no leader" });
  cluster.isolated.clear();
  equal(reportOf(cluster, leader), {});
  cluster.node(follower).isDiskStalled = true;
  equal(Object.keys(reportOf(cluster, leader)), [name]);
  cluster.node(follower).isDiskStalled = false;
  equal(reportOf(cluster, leader), {});
  equal(reportOf(cluster, follower), {});
});

test.run();
