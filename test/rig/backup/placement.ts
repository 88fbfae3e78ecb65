/** A resource group, placement rules, a region label and an etcd key, for tests that keep them. */
import * as assert from "uvu/assert";
import { Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { PutRequest, RangeRequest } from "../../../engine/protocol/gen/etcdserverpb.ts";
import {
  GroupMode,
  RESOURCE_MANAGER_SERVICE,
  ResourceGroup,
} from "../../../engine/protocol/gen/resource_manager.ts";
import { ETCD_KV_SERVICE } from "../../../engine/protocol/services.ts";
import { createGrpcClient } from "../../../runtime/grpc/client.ts";
import type { Method } from "../../../runtime/grpc/method.ts";

const { AddResourceGroup, ListResourceGroups } = RESOURCE_MANAGER_SERVICE.methods;
const ETCD_KEY = Key("/app/setting");
/** TiDB writes it at each start, so a backup does not warn of it. */
const TIDB_KEY = Key("/topology/tidb/127.0.0.1:4000/info");
/** The encoded keys `t` and `u`. */
const RANGE = { start_key: "7400000000000000f8", end_key: "7500000000000000f8" };

/** A GET, or with a body a POST, of PD's HTTP API. */
export async function api(pd: string, path: string, body?: object): Promise<unknown> {
  const response = await fetch(`http://${pd}/pd/api/v1/${path}`, {
    headers: { connection: "close" },
    ...(body && { method: "POST", body: JSON.stringify(body) }),
  });
  const text = await response.text();
  assert.is(response.status, 200, text);
  return JSON.parse(text);
}

async function call<Request, Response>(
  pd: string,
  method: Method<Request, Response>,
  request: Request,
): Promise<Response> {
  const client = createGrpcClient(pd, undefined);
  const result = await client.unary(method, request).finally(() => client.close());
  if (!result.ok) throw new Error(result.message);
  return result.response;
}

export async function addPlacement(pd: string): Promise<void> {
  const settings = { fillRate: 500n, burstLimit: 500n, maxTokens: 0 };
  const ruSettings = { ru: { settings, tokens: 0 } };
  const group = ResourceGroup.make({ name: "shop", mode: GroupMode.RUMode, ruSettings });
  await call(pd, AddResourceGroup, { group });
  const value = keyToBytes(Key("on"));
  for (const key of [ETCD_KEY, TIDB_KEY])
    await call(pd, ETCD_KV_SERVICE.methods.Put, PutRequest.make({ key, value }));
  const rules = [{ id: "five", role: "voter", count: 5, ...RANGE }];
  await api(pd, "config/placement-rule/orders", { group_index: 40, group_override: true, rules });
  await api(pd, "config/rule", {
    group_id: "pd",
    id: "extra",
    role: "learner",
    count: 1,
    ...RANGE,
  });
  await api(pd, "config/region-label/rule", {
    id: "schema/test/orders",
    labels: [{ key: "merge_option", value: "deny" }],
    rule_type: "key-range",
    data: [RANGE],
  });
}

/** The resource groups, rules and labels, as JSON values. */
export async function placementOf(pd: string): Promise<unknown> {
  const { groups } = await call(pd, ListResourceGroups, { withRuStats: false });
  return {
    groups: groups.map(({ name, ruSettings }) => `${name} ${ruSettings?.ru?.settings?.fillRate}`),
    rules: await api(pd, "config/placement-rule"),
    labels: await api(pd, "config/region-label/rules"),
  };
}

/** The value of the etcd key that `addPlacement` writes. */
export async function etcdValueOf(pd: string): Promise<string> {
  const range = RangeRequest.make({ key: ETCD_KEY });
  const { kvs } = await call(pd, ETCD_KV_SERVICE.methods.Range, range);
  return new TextDecoder().decode(kvs[0]?.value);
}
