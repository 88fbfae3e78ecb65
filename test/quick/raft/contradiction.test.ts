/** Members whose directories were restored or cloned, and other well-formed but wrong messages. */
import * as fc from "fast-check";
import { equal, is, ok } from "uvu/assert";
import { LogIndex, Term } from "../../../engine/base/ids.ts";
import { termAt } from "../../../engine/raft/log.ts";
import type { RaftMessage } from "../../../engine/raft/types.ts";
import { suite } from "../../harness.ts";
import {
  accepted,
  leaderWith,
  type Line,
  type Member,
  memberWith,
} from "../../rig/raft/conversation.ts";
import { wrongMessages } from "../../rig/raft/wrong-messages.ts";

const test = suite("raft/contradiction");

const LOG: readonly Line[] = [
  [1, "a"],
  [1, "b"],
  [2, "c"],
];

const heartbeat = (term: number, commit: number): RaftMessage => ({
  type: "heartbeat_request",
  term: Term(term),
  commit: LogIndex(commit),
  sentAt: 0,
  round: 0,
});

function exchange(leader: Member, follower: Member): void {
  const deliver = (from: Member, to: Member): void => {
    for (const effect of from.finish().took("send")) {
      if (effect.to === to.state.config.id) to.receive(from.state.config.id, effect.message);
    }
  };
  for (let i = 0; i < 4; i++) {
    deliver(leader, follower);
    deliver(follower, leader);
  }
}

test("a follower that has lost acknowledged entries gets them again", () => {
  const leader = leaderWith({ log: LOG });
  leader.receive(2, accepted(3, 4));
  is(leader.state.commit, 4);
  leader.look();
  const restored = memberWith({ id: 2, log: LOG.slice(0, 1) });
  leader.tick(leader.state.config.heartbeatMs);
  exchange(leader, restored);
  is(restored.terms(), "1123");
  is(restored.state.commit, 4);
  is(leader.state.peers[0]!.matched, 4);
});

test("a heartbeat does not commit entries that may have been overwritten since the copy", () => {
  const restored = memberWith({ id: 2, log: LOG, commit: 1 });
  restored.receive(1, heartbeat(3, 3));
  is(restored.state.commit, 1);
});

test("a second leader of a term is reported and not followed", () => {
  const follower = memberWith({ log: LOG });
  follower.receive(2, heartbeat(2, 0));
  const [effect] = follower.receive(3, heartbeat(2, 3));
  equal(effect, {
    type: "contradiction",
    peer: 3,
    cause: "it claims a term that has another leader",
  });
  equal([follower.state.leader, follower.state.commit], [2, 0]);
});

test("no well-formed message fails an assertion or changes a committed entry", async () => {
  const step = fc.record({
    from: fc.integer({ min: 0, max: 4 }),
    message: wrongMessages(4, 6),
    action: fc.nat(7),
  });
  const property = fc.property(
    fc.boolean(),
    fc.nat(3),
    fc.array(step, { maxLength: 20 }),
    (leads, commit, steps) => {
      const member = (leads ? leaderWith : memberWith)({ log: LOG, commit });
      for (const { from, message, action } of steps) {
        const before = member.state;
        member.receive(from, message);
        const { log } = member.state;
        ok(member.state.commit >= before.commit);
        if (before.commit >= log.base)
          is(termAt(log, before.commit), termAt(before.log, before.commit));
        if (action < 4) member.finish();
        if (action === 0) member.input({ type: "compact", index: member.state.applied });
        if (action === 1) member.tick(400);
        if (action === 2) member.input({ type: "request_snapshot" });
      }
    },
  );
  await fc.assert(property, { numRuns: 1500 });
});

test("a rejection that an acknowledgement of the same instant has overtaken shows no loss", () => {
  const leader = leaderWith({ log: LOG });
  leader.receive(2, accepted(3, 4));
  leader.input({ type: "unreachable", peer: leader.state.peers[0]!.peer });
  const { state, heardMs: sentAt } = leader.state.peers[0]!;
  is(state, "probe");
  leader.receive(2, { ...accepted(3, 4), rejected: true, sentAt });
  is(leader.took("contradiction").length, 0);
  is(leader.state.peers[0]!.matched, 4);
});

test.run();
