/** A leader whose owner sends its messages for it while the group is idle. */
import { equal, is } from "uvu/assert";
import { withCommitSent } from "../../../engine/raft/quiescence.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import { suite } from "../../harness.ts";
import { accepted, leaderWith } from "../../rig/raft/conversation.ts";

const test = suite("raft: quiescence");

test("a poll tells the commit index to a peer that is probed too", () => {
  const leader = leaderWith();
  leader.receive(2, accepted(1, 1));
  leader.finish().tick(0);
  is(leader.state.commit, 1);
  const sentTo = ({ peers }: RaftState) =>
    peers.map(({ state, commitSent }) => `${state} ${commitSent}`);
  equal(sentTo(leader.state), ["replicate 1", "probe 0"]);
  equal(sentTo(withCommitSent(leader.state)), ["replicate 1", "probe 1"]);
});

test.run();
