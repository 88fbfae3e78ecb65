import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { BatchGetRequest, type ExecDetailsV2 } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import type { StoreConfig } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { commitCall, getCall, LATE, prewriteCall, said } from "../../rig/store/calls.ts";
import { RunningCluster } from "../../rig/store/clients.ts";

const test = suite("store: execution details");

/** "a" and "b" have values of 1000 bytes, and "c" is locked. */
function prepared(change: Partial<StoreConfig> = {}): RunningCluster {
  const cluster = new RunningCluster(1, change);
  for (const key of ["a", "b", "c"]) {
    const value = key.repeat(1000);
    assert.is(said(cluster.send(prewriteCall(cluster.context(), key, value, LATE))), "done");
    if (key !== "c") cluster.send(commitCall(cluster.context(), key, LATE, LATE + 1n));
  }
  return cluster;
}

function detailsOf(cluster: RunningCluster, call: TikvCall): ExecDetailsV2 | undefined {
  const { response } = cluster.send(call);
  return "execDetailsV2" in response ? response.execDetailsV2 : undefined;
}

function counts(details: ExecDetailsV2 | undefined): unknown[] {
  const scan = details?.scanDetailV2;
  return [scan?.totalVersions, scan?.processedVersions, scan?.processedVersionsSize];
}

function batchGet(cluster: RunningCluster): TikvCall {
  const keys = ["a", "b", "c", "d"] as Key[];
  const request = BatchGetRequest.make({ context: cluster.context(), keys, version: LATE + 2n });
  return { method: "KvBatchGet", request };
}

test("a get reports the bytes of the pair that it found", () => {
  const cluster = prepared();
  const get = (key: string): TikvCall => getCall(cluster.context(), key, LATE + 2n);
  assert.equal(counts(detailsOf(cluster, get("a"))), [1, 1, 1001]);
  assert.equal(counts(detailsOf(cluster, get("d"))), [1, 0, 0]);
  assert.is(said(cluster.send(get("c"))), `locked by ${LATE}`);
});

test("a batch get counts neither missing nor locked keys as read", () => {
  const cluster = prepared();
  assert.equal(counts(detailsOf(cluster, batchGet(cluster))), [4, 2, 2002]);
});

test("a batch get of several steps reports all its parts, and their time", () => {
  const reads = { sliceWork: 1, stepWork: 1, resumeWork: 1, replyBytes: 1 << 20 };
  const cluster = prepared({ reads });
  const details = detailsOf(cluster, batchGet(cluster));
  assert.equal(counts(details), [4, 2, 2002]);
  assert.ok((details?.timeDetailV2?.processWallTimeNs ?? 0) >= 50e6);
});

test.run();
