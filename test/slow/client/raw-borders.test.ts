/** A transactional client crosses the regions that were split at raw keys. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { ScanResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { bordersFor } from "../../../engine/region/borders.ts";
import { suite } from "../../harness.ts";
import { ScriptedCluster } from "../../rig/client/scripted.ts";

const test = suite("client: raw borders");

test("scans in both directions skip the regions that can hold only raw keys", async () => {
  const [below, first, above] = bordersFor(Key("sessions/1"));
  for (const reverse of [false, true]) {
    const script = new ScriptedCluster([below!, first!, "sessions/2", above!]);
    script.script.set("KvScan", () => {
      assert.ok(script.calls.length < 10, "the scan ends");
      return ScanResponse.make();
    });
    const txn = new TxnClient(new Cluster(script.ports, ["pd1:1"], "transactional"));
    assert.ok((await (await txn.snapshot(7n)).scan({ reverse }).next()).done);
    assert.is(script.calls.map((call) => call.at(-1)).join(), reverse ? "5,2,1" : "1,2,5");
  }
});

test.run();
