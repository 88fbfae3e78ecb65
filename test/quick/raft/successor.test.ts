/** The voter that a leader tells to campaign when it has removed itself. */
import { equal } from "uvu/assert";
import { EMPTY_BYTES } from "../../../engine/base/bytes.ts";
import { suite } from "../../harness.ts";
import { id } from "../../rig/raft/cluster.ts";
import { accepted, settledLeader } from "../../rig/raft/conversation.ts";

const test = suite("raft: successor");

test("a removed leader names the voter that has entries in flight", () => {
  const leader = settledLeader();
  leader.input({
    type: "propose_change",
    change: { changes: [{ type: "remove", peer: id(1) }], context: EMPTY_BYTES },
  });
  leader.finish();
  leader.receive(2, accepted(1, 2));
  leader.input({ type: "unreachable", peer: id(2) });
  for (const text of ["a", "b"]) leader.propose(text);
  leader.receive(3, accepted(1, 2));
  const successors = leader.sent("timeout_now").map(({ to }) => to);
  equal(successors, [3]);
});

test.run();
