/** Votes of a peer that has missed the split of its region, which PD does not know yet. */
import { is } from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import type { LogIndex, PeerId, RegionId, Term } from "../../../engine/base/ids.ts";
import { replicas } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { SpaceCluster } from "../../rig/store/space-kit.ts";

const test = suite("store/uninitialized-votes");

test("a replica that is unloaded between campaigns votes, except just after a restart", () => {
  const cluster = new SpaceCluster(2);
  const { node: candidate, replica } = cluster.leaderAt("");
  const voter = cluster.followers[0]!;
  cluster.placement.shunned.set(replica.region.id, voter.state!.identity!.store);
  cluster.run(8000);

  function grants(pre: boolean, term: number): boolean {
    is(replicas(voter.state!).length, 0, "the replica is not loaded");
    let granted = false;
    candidate.misses = (sent) => {
      if (sent.type !== "raft" || sent.message.type !== "vote_response") return false;
      granted = sent.message.granted;
      return true;
    };
    voter.inbox.push({
      type: "received",
      from: candidate.state!.identity!.store,
      message: {
        type: "raft",
        region: 900 as RegionId,
        from: 901 as PeerId,
        to: 902 as PeerId,
        confVer: 4,
        version: 2,
        startKey: Key(""),
        endKey: Key("m"),
        message: {
          type: "vote_request",
          term: term as Term,
          pre,
          lastIndex: 5 as LogIndex,
          lastTerm: 5 as Term,
          transfer: undefined,
          priority: 0,
        },
      },
    });
    cluster.run(300);
    return granted;
  }

  is(grants(true, 6), true);
  is(grants(false, 6), true);

  cluster.crash(voter);
  cluster.start(voter);
  cluster.run(100);
  is(grants(true, 7), false);
  is(grants(true, 7), false, "unloading does not shorten the wait after a restart");
  cluster.run(voter.config.region.raft.electionMs);
  is(grants(true, 7), true);
  is(grants(false, 7), true);
});

test.run();
