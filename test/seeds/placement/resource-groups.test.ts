import * as assert from "uvu/assert";
import { acquire, type Bucket } from "../../../engine/placement/token-bucket.ts";
import {
  GroupMode,
  ResourceGroup,
  TokenBucketRequest,
} from "../../../engine/protocol/gen/resource_manager.ts";
import { suite } from "../../harness.ts";
import { bootstrapped } from "../../rig/placement/cluster.ts";

const test = suite("placement/resource groups");
const settings = { fillRate: 100n, burstLimit: 100n, maxTokens: 0 };
const group = ResourceGroup.make({
  name: "batch",
  mode: GroupMode.RUMode,
  ruSettings: { ru: { settings, tokens: 0 } },
});

test("groups are added, modified and deleted, and the default group stays", () => {
  const cluster = bootstrapped();
  const list = (): string[] =>
    cluster
      .call("ListResourceGroups", { withRuStats: false })
      .groups.map(({ name, priority }) => `${name} ${priority}`);
  assert.throws(() => cluster.call("ModifyResourceGroup", { group }), /does not exist/);
  assert.throws(() => cluster.call("AddResourceGroup", { group: undefined }), /needs a name/);
  cluster.call("AddResourceGroup", { group });
  cluster.call("ModifyResourceGroup", { group: { ...group, priority: 16 } });
  assert.equal(list(), ["batch 16", "default 8"]);
  cluster.call("ModifyResourceGroup", { group: { ...group, name: "default", priority: 1 } });
  cluster.call("DeleteResourceGroup", { resourceGroupName: "batch" });
  assert.throws(
    () => cluster.call("DeleteResourceGroup", { resourceGroupName: "default" }),
    /reserved/,
  );
  assert.equal(list(), ["default 1"]);
});

test("a limited group gets its burst and one period, and consumption is counted", () => {
  const cluster = bootstrapped();
  cluster.call("AddResourceGroup", { group });
  const used = { readUnits: 3, writeUnits: 4 };
  const requests = ["batch", "unknown", "default"].map((resourceGroupName) =>
    TokenBucketRequest.make({
      resourceGroupName,
      ruItems: { items: [{ value: 1e6 }] },
      consumptionSinceLastRequest: used,
    }),
  );
  const { responses } = cluster.call("AcquireTokenBuckets", {
    requests,
    targetRequestPeriodMs: 5000,
  });
  const grants = responses.map(({ granted: [grant] }) => [
    grant?.bucket?.tokens,
    grant?.trickleTimeMs,
  ]);
  assert.equal(grants, [
    [600, 5000],
    [1e6, 0],
  ]);
  const found = cluster.call("GetResourceGroup", { resourceGroupName: "batch", withRuStats: true });
  assert.equal(found.group?.ruStats, used);
});

test("clients that always want more share the fill rate evenly", () => {
  let bucket: Bucket | undefined;
  const clients = [0, 300, 600].map((nextMs) => ({ nextMs, tokens: 0 }));
  for (let nowMs = 0; nowMs < 900_000; nowMs += 100) {
    for (const client of clients.filter(({ nextMs }) => nextMs <= nowMs)) {
      const result = acquire(bucket, settings, { wanted: 1e6, periodMs: 5000 }, nowMs);
      bucket = result.bucket;
      client.tokens += result.grant.bucket?.tokens ?? 0;
      client.nextMs = nowMs + result.grant.trickleTimeMs - 1000;
    }
  }
  for (const { tokens } of clients) assert.ok(Math.abs(tokens - 30_000) < 1500, `${tokens}`);
});

test("an idle client gets the fill rate unless the group is in debt", () => {
  const rateAt = (tokens: number, isIdle: boolean): unknown =>
    acquire({ tokens, atMs: 0 }, settings, { wanted: 0, periodMs: 5000, isIdle }, 0).grant.bucket
      ?.settings?.fillRate;
  assert.equal([rateAt(1, true), rateAt(1, false), rateAt(-1, true)], [100n, 0n, 0n]);
});

test.run();
