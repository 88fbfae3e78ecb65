import * as assert from "uvu/assert";
import { Key } from "../../engine/base/bytes.ts";
import { RawGetRequest, RawPutRequest } from "../../engine/protocol/gen/kvrpcpb.ts";
import { healthFeedback } from "../../engine/store/load/health.ts";
import { DEFAULT_LOAD } from "../../engine/store/defaults.ts";
import { suite } from "../harness.ts";
import { bytes, contextOf } from "./calls.ts";
import { RunningCluster } from "./clients.ts";

const test = suite("store/load");

test("a region is split between two keys that are read much, but not for one", () => {
  const cluster = new RunningCluster(3, { load: { ...DEFAULT_LOAD, splitQps: 8, detectMs: 2000 } });
  const regionsAfterReading = (...keys: readonly string[]): number => {
    for (let i = 0; i < 70; i++) {
      for (const key of keys) {
        const { node, replica } = cluster.leaderAt(key);
        cluster.call(node, {
          method: "RawGet",
          request: RawGetRequest.make({ context: contextOf(replica), key: Key(key) }),
        });
      }
      cluster.run(100);
    }
    return new Set(["a", "z"].map((key) => cluster.leaderAt(key).replica.region.id)).size;
  };
  assert.is(regionsAfterReading("a"), 1);
  assert.is(regionsAfterReading("a", "z", "a", "z"), 2);
});

test("a stalled log write raises the slow score in the health feedback", () => {
  const cluster = new RunningCluster(3);
  const { node, replica } = cluster.leaderAt("a");
  const before = healthFeedback(node.state!);
  assert.equal([before.storeId, before.slowScore], [replica.peer.storeId, 1]);
  node.stalled = true;
  cluster.ask(node, {
    method: "RawPut",
    request: RawPutRequest.make({ context: contextOf(replica), key: Key("a"), value: bytes("1") }),
  });
  cluster.run(25_000);
  const after = healthFeedback(node.state!);
  assert.is(after.slowScore, 100);
  assert.ok(after.feedbackSeqNo > before.feedbackSeqNo);
});

test.run();
