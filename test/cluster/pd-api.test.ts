/** PD's HTTP API on a running cluster. Every request goes through a follower. */
import * as assert from "uvu/assert";
import { Context, RawGetRequest } from "../../engine/protocol/gen/kvrpcpb.ts";
import * as pdpb from "../../engine/protocol/gen/pdpb.ts";
import { PD_SERVICE, TIKV_SERVICE } from "../../engine/protocol/services.ts";
import { connectRaw } from "../../client/index.ts";
import { createGrpcClient } from "../../runtime/grpc/client.ts";
import { PERMISSION_DENIED } from "../../runtime/grpc/status.ts";
import { suite } from "../harness.ts";
import { eventually } from "../rig/runtime/eventually.ts";
import { withApi } from "../rig/cluster/pd-api-cluster.ts";
import type { Api } from "../rig/cluster/pd-api-cluster.ts";

const test = suite("cluster/pd-api");
/** The encoded keys 0x61 and 0xe9; the second is not UTF-8. */
const [LOW, HIGH] = ["6100000000000000f8", "e900000000000000f8"];
const RULE = {
  group_id: "g",
  id: "r",
  start_key: LOW,
  end_key: HIGH,
  role: "voter",
  is_witness: false,
  count: 2,
};
const LABEL_RULE = {
  id: "schema/db/t",
  index: 0,
  labels: [{ key: "merge_option", value: "deny" }],
  rule_type: "key-range",
  data: [{ start_key: LOW, end_key: HIGH }],
};

const BAD_REQUESTS: readonly (readonly [route: string, body: unknown, cause: string])[] = [
  ["POST /config", undefined, "not valid JSON"],
  ["POST /config", [], "must be an object"],
  ["POST /config", { "leader-schedule-limit": 9, "max-replica": 5 }, "did you mean max-replicas"],
  ["POST /config", { "leader-schedule-limit": 9, "max-replicas": 0 }, "max-replicas must be"],
  ["POST /config", { "split-merge-interval": "soon" }, "must be a duration"],
  ["POST /config", { "tick-interval": "1s" }, "cannot be changed online"],
  ["POST /config?ttlSecond=5", { "max-replicas": 1 }, "cannot be set temporarily"],
  ["POST /config/schedule", { "max-replicas": 5 }, "section replication"],
  ["POST /config/rule", { ...RULE, role: "boss" }, "rule.role must be one of"],
  ["POST /config/rule", { ...RULE, start_key: "xy" }, "must be in hex"],
  ["POST /config/rule", { ...RULE, label_constraint: [] }, "unknown field label_constraint"],
  ["POST /config/rules", [RULE, { ...RULE, id: "s", count: 0 }], "invalid count"],
  ["POST /config/placement-rule", [], "no rule"],
  ["POST /config/placement-rule/h", { rules: [RULE] }, "does not match"],
  ["DELETE /config/rule/pd/default", undefined, "no rule"],
  [
    "PATCH /config/region-label/rules",
    { sets: [LABEL_RULE, { ...LABEL_RULE, data: [] }] },
    "no key ranges",
  ],
  ["POST /schedulers", { name: "shuffle" }, "name must be one of"],
  ["POST /schedulers", { name: "evict-leader-scheduler", store_id: 999 }, "store 999 not found"],
  ["POST /operators", { name: "add-peer", region_id: -1, store_id: 1 }, "region_id must be"],
  ["POST /stores/limit", { rate: -1 }, "rate must be"],
  ["POST /config", { "dashboard-address": "auto" }, "Dashboard is not served"],
  ["GET /stores?state=7", undefined, "state must be"],
  ["GET /labels/stores?name=(", undefined, "invalid pattern"],
];

async function checkBadRequests({ send, ok }: Api): Promise<void> {
  const paths = [
    "config",
    "config/placement-rule",
    "config/region-label/rules",
    "schedulers",
    "stores/limit",
  ];
  const snapshot = (): Promise<unknown[]> => Promise.all(paths.map((path) => ok(`GET /${path}`)));
  const before = await snapshot();
  for (const [route, body, cause] of BAD_REQUESTS) {
    const reply = await send(route, body);
    assert.ok(reply.startsWith("400 ") && reply.includes(cause), `${route}: ${reply}`);
  }
  assert.match(await send("POST /config", "x".repeat(5 << 20)), /^413 /);
  assert.equal(await snapshot(), before);
}

async function checkSettings({ send, ok, stores: [store] }: Api): Promise<void> {
  await ok("POST /config", await ok("GET /config"));
  await ok("POST /config", {
    "schedule.split-merge-interval": "90m",
    "location-labels": "zone, host",
  });
  assert.match(await send("GET /config/schedule"), '"split-merge-interval":"1h30m0s"');
  assert.match(await send("GET /config/replicate"), '"location-labels":"zone,host"');
  await ok(`POST /store/${store}/label`, { zone: "east" });
  await ok(`POST /store/${store}/weight`, { leader: 2, region: 3 });
  assert.match(
    await send("GET /labels/stores?name=ZONE&value=^e"),
    /"count":1,.*"region_weight":3,.*"start_ts":"\d{4}-/,
  );
  await ok("POST /stores/limit", { rate: 40, type: "add-peer", labels: { zone: "east" } });
  assert.match(await send("GET /stores/limit"), `"${store}":{"add-peer":40,`);
  assert.match(await send("GET /stores?state=2"), '"count":0');
}

async function checkRegions({ send, ok, regions, stores }: Api): Promise<void> {
  const split = await ok<{ "regions-id": number[] }>("POST /regions/split", {
    split_keys: [LOW, HIGH],
  });
  const [middle, last] = split["regions-id"];
  await eventually(
    "three leaders",
    async () => (await regions()).filter(({ leader }) => leader).length === 3,
  );
  const ids = async (path: string): Promise<number[]> => (await regions(path)).map(({ id }) => id);
  assert.match(await send("GET /region/id/99999"), '200 {"id":0,');
  assert.match(await send("GET /region/key/%E8"), `200 {"id":${middle},`);
  assert.match(await send("GET /region/key/ea?format=hex"), `200 {"id":${last},`);
  assert.equal(await ids("/key?key=%E8&limit=-1"), [middle, last]);
  assert.equal(await ids("/key?key=b&end_key=c"), [middle]);
  assert.equal(await ids(`/sibling/${last}`), [middle]);
  assert.match(await send("GET /stats/region?start_key=b&end_key="), '{"count":2,');
  const leader = async (): Promise<number | undefined> => (await regions())[2]?.leader?.store_id;
  const from = await leader();
  const transfer = {
    name: "transfer-leader",
    region_id: last,
    to_store_id: stores.find((id) => id !== from),
  };
  await eventually("an operator", async () =>
    (await send("POST /operators", transfer)).startsWith("200"),
  );
  await eventually("its end", async () =>
    (await send(`GET /operators/${last}`)).includes("status: SUCCESS"),
  );
  assert.is(await leader(), transfer.to_store_id);
}

async function checkRules({ ok, regions }: Api): Promise<void> {
  const bundle = { group_id: "g", group_index: 1, group_override: true, rules: [RULE] };
  await ok("POST /config/placement-rule?partial=true", [bundle]);
  assert.equal(await ok("GET /config/placement-rule/g"), bundle);
  await eventually(
    "the rule holds",
    async () =>
      (await ok(`GET /regions/replicated?startKey=${LOW}&endKey=${HIGH}`)) === "REPLICATED",
  );
  assert.equal(
    (await regions()).map(({ peers }) => peers.length),
    [3, 2, 3],
  );
  await ok("POST /config/placement-rule?partial=true", [{ group_id: "g", rules: null }]);
  assert.equal(await ok("GET /config/rule_groups"), [{ id: "pd" }]);
  await ok("POST /config/region-label/rule", LABEL_RULE);
  assert.equal(await ok("GET /config/region-label/rules/ids", [LABEL_RULE.id, "x"]), [LABEL_RULE]);
  assert.equal(await ok(`GET /region/id/${(await regions())[1]?.id}/labels`), LABEL_RULE.labels);
  await ok(`DELETE /config/region-label/rule/${encodeURIComponent(LABEL_RULE.id)}`);
  assert.equal(await ok("GET /config/region-label/rules"), []);
}

/** Sets the safe point by a gRPC call that the follower forwards. */
async function checkSafePoints({ send, ok, follower, leader }: Api): Promise<void> {
  const client = createGrpcClient(new URL(follower).host);
  const header = pdpb.RequestHeader.make({
    clusterId: BigInt(/"id":(\d+)/.exec(await send("GET /cluster"))![1]!),
  });
  const safePoint = (BigInt(Date.now() - 60_000) << 18n) + 1n;
  const request = pdpb.UpdateServiceGCSafePointRequest.make({
    header,
    serviceId: Buffer.from("backup"),
    ttl: 600n,
    safePoint,
  });
  await client.unary(PD_SERVICE.methods.UpdateServiceGCSafePoint, request, {
    metadata: { "pd-forwarded-host": leader },
  });
  client.close();
  assert.match(await send("GET /gc/safepoint"), `"safe_point":${safePoint}`);
  await ok("DELETE /gc/safepoint/backup");
  assert.not.match(await send("GET /gc/safepoint"), "backup");
}

async function checkStoreForwarding({ cluster, ok }: Api): Promise<void> {
  const { stores } = await ok<{ stores: { store: { address: string } }[] }>("GET /stores");
  const client = createGrpcClient(stores[0]!.store.address);
  const codes: number[] = [];
  for (const target of [stores[1]!.store.address, cluster.pd]) {
    const result = await client.unary(
      TIKV_SERVICE.methods.RawGet,
      RawGetRequest.make({ context: Context.make() }),
      {
        metadata: { "tikv-forwarded-host": target },
      },
    );
    codes.push(result.ok ? 0 : result.code);
  }
  client.close();
  assert.equal(codes, [0, PERMISSION_DENIED]);
}

async function checkHotRegions({ cluster, send, regions }: Api): Promise<void> {
  const { client, close } = connectRaw([cluster.pd]);
  const id = (await regions())[0]?.id;
  await eventually("a hot region", async () => {
    await client.put("A", new Uint8Array(20_000));
    return (await send("GET /hotspot/regions/write")).includes(`"region_id":${id},`);
  }).finally(close);
  assert.match(await send("GET /regions/writeflow?limit=1"), /"written_bytes":[1-9]/);
}

async function checkMergeAndScatter({ send, ok, regions }: Api): Promise<void> {
  const [first, second] = await regions();
  const merge = { name: "merge-region", source_region_id: second?.id, target_region_id: first?.id };
  await eventually("a merge operator", async () =>
    (await send("POST /operators", merge)).startsWith("200"),
  );
  await eventually("the merge", async () => (await regions()).length === 2);
  const scattered = await ok("POST /regions/scatter", { start_key: HIGH, end_key: "" });
  assert.equal(scattered, { "processed-percentage": 100 });
}

/** What TiUP and TiDB Operator call for a rolling restart and a scale-in. */
async function checkDeploymentTools({ send, ok, leader, stores: [store] }: Api): Promise<void> {
  for (const path of ["ping", "api/v2/ready", "api/v2/readyz"])
    assert.is((await fetch(`${leader}/pd/${path}`)).status, 200, path);
  assert.match(await send("GET /version"), '"version":"v8.5.0"');
  assert.match(await send("GET /config/pd-server"), '"dashboard-address":"none"');
  const { name } = await ok<{ name: string }>("GET /leader");
  await ok(`POST /members/name/${name}`, { "leader-priority": 3 });
  // A follower may not have applied the change yet.
  const members = async (): Promise<string> => (await fetch(`${leader}/pd/api/v1/members`)).text();
  assert.match(await members(), /"leader_priority": ?3/);
  await ok(`POST /members/name/${name}`, { "leader-priority": 0 });
  assert.not.match(await members(), "leader_priority");
  assert.match(await send(`POST /members/name/${name}`, { "leader-priority": 2 ** 31 }), /^400 /);
  await ok("POST /config", { "max-replicas": 4 });
  const removal = await fetch(`${leader}/pd/api/v1/store/${store}`, { method: "DELETE" });
  assert.match(`${removal.status} ${removal.headers.get("warning")}`, /^200 299 .*stays Offline/);
}

test("each resource reads and changes the cluster; a bad request changes nothing", () =>
  withApi(async (api) => {
    const { cluster, send, ok, leader } = api;
    // This store's silence lasts through the other checks.
    const stopped = await cluster.add("fourth");
    await eventually(
      "four stores",
      async () => (await send("GET /stores")).match(/last_heartbeat_ts/g)?.length === 4,
    );
    await stopped.stop();
    await ok("POST /config", { "max-store-down-time": "10s" });
    await checkBadRequests(api);
    await checkSettings(api);
    await checkRegions(api);
    await checkRules(api);
    await checkSafePoints(api);
    await checkStoreForwarding(api);
    await checkHotRegions(api);
    await eventually("the store is Down", async () =>
      (await send("GET /stores/check?state=down")).includes(`"${stopped.endpoints["addr"]}"`),
    );
    await checkMergeAndScatter(api);
    const metrics = await (await fetch(`${leader}/metrics`)).text();
    assert.match(metrics, 'type="store_up_count"} 3');
    assert.match(metrics, 'type="store_down_count"} 1');
    assert.match(metrics, 'type="admin-transfer-leader",event="finish"} 1');
    await checkDeploymentTools(api);
  }));

test.run();
