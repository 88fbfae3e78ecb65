/** The writes that wait at a leader which is deposed before it can apply them. */
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import { RawCASRequest, RawPutRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { suite } from "../../harness.ts";
import { bytes, said } from "../../rig/store/calls.ts";
import { RunningCluster } from "../../rig/store/clients.ts";

const test = suite("store: a deposed leader");

test("a put ends as undetermined, and a swap in the same entry waits for its own result", () => {
  const cluster = new RunningCluster(3);
  cluster.put(["b"], "old");
  const { node } = cluster.leaderAt("");
  const fields = { context: cluster.context(), value: bytes("new") };
  const put = RawPutRequest.make({ ...fields, key: "a" as Key });
  const swap = RawCASRequest.make({ ...fields, key: "b" as Key, previousValue: bytes("old") });
  const [putTicket, swapTicket] = [Ticket(9001), Ticket(9002)];
  node.stalled = true;
  node.inbox.push(
    { type: "request", ticket: putTicket, call: { method: "RawPut", request: put } },
    { type: "request", ticket: swapTicket, call: { method: "RawCompareAndSwap", request: swap } },
  );
  cluster.settle();
  assert.is(cluster.replicaAt(node, "a").pending.length, 1);
  cluster.run(3000);
  assert.equal(
    [putTicket, swapTicket].map((ticket) => said(cluster.replies.get(ticket))),
    ["region: the leader was deposed before it applied the write", "nothing"],
  );
  cluster.unstall(node);
  cluster.run(1000);
  const reply = cluster.replies.get(swapTicket);
  assert.ok(reply?.method === "RawCompareAndSwap");
  assert.equal(
    [reply.response.succeed, [...reply.response.previousValue]],
    [true, [...bytes("old")]],
  );
});

test.run();
