/** Valid requests and orders for a new cluster, whose variants the part `scheduler` tries. */
import type { PolicyChange } from "../engine/placement/policy/policy.ts";
import { DEFAULT_RULE } from "../engine/placement/policy/rules.ts";
import type { Sample } from "../sim/parts/scheduler/member.ts";

const location = { "location-labels": ["zone"], "isolation-level": "zone" };
const changes: readonly PolicyChange[] = [
  { type: "set_settings", settings: { ...location, "key-type": "txn", "low-space-ratio": 0.9 } },
  { type: "set_temporary_settings", settings: { "max-snapshot-count": 5 }, untilMs: 2 ** 50 },
  { type: "set_store_labels", store: 1, labels: [{ key: "disk", value: "ssd" }], replace: false },
  { type: "edit_rules", edits: [{ type: "set_rule", rule: { ...DEFAULT_RULE, count: 3 } }] },
];
const barrier = { barrierId: "backup", barrierTs: 30n, ttlSeconds: 60n };
const config = [["owner", "shop"]] as const;

export const SAMPLES: readonly Sample[] = [
  ...changes.map((change) => ({ type: "change_policy", changes: [change] }) as const),
  { method: "PutClusterConfig", request: { cluster: { id: 0n, maxPeerCount: 3 } } },
  { type: "keyspace", command: { type: "create", id: 5, name: "shop", config, now: 1 } },
  { type: "keyspace", command: { type: "edit_config", id: 5, config, expected: [] } },
  { method: "AdvanceTxnSafePoint", request: { target: 20n } },
  { method: "AdvanceGCSafePoint", request: { target: 20n } },
  { method: "SetGCBarrier", request: barrier },
  { method: "SetGlobalGCBarrier", request: barrier },
];
