import * as assert from "uvu/assert";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { suite } from "../../harness.ts";
import { LATE, prewriteCall } from "../../rig/store/calls.ts";
import { RunningCluster } from "../../rig/store/clients.ts";

const test = suite("store: the bounds of a scan");

test("a bound outside the region is refused, unless the scan has Rutile's own fields", () => {
  const cluster = new RunningCluster(1);
  for (const key of ["a", "h", "t"])
    cluster.send(prewriteCall(cluster.context(), key, "v", LATE, { tryOnePc: true }));
  cluster.split(["g", "p"]);
  const scan = (fields: object): string => {
    const common = { context: cluster.context("h"), version: LATE + 100n, limit: 9 };
    const request = kv.ScanRequest.make({ ...common, ...fields });
    const { error, pairs } = cluster.send({ method: "KvScan", request }, "h")
      .response as kv.ScanResponse;
    return error?.abort.split(":")[0] ?? pairs.map(({ key }) => key).join(" ");
  };
  const reverse = true;
  for (const inside of [
    { startKey: "g", endKey: "p" },
    { startKey: "g" },
    { startKey: "p", endKey: "g", reverse },
    { startKey: "p", reverse },
  ])
    assert.is(scan(inside), "h", JSON.stringify(inside));
  for (const outside of [
    { startKey: "a", endKey: "p" },
    { startKey: "", endKey: "p" },
    { startKey: "g", endKey: "p\0" },
    { startKey: "p\0", endKey: "g", reverse },
    { startKey: "p", endKey: "a", reverse },
  ]) {
    assert.is(scan(outside), "InvalidReqRange", JSON.stringify(outside));
    assert.is(scan({ ...outside, pageBytes: 1000 }), "h");
  }
  assert.is(scan({ startKey: "a", endKey: "z", withTimestamps: true }), "h");
});

test.run();
