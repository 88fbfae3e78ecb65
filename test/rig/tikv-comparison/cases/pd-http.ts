/** Fixed requests to the placement driver's HTTP API. They follow the cases of `pd-calls.ts`. */
import { Key } from "../../../../engine/base/bytes.ts";
import { encodeKey } from "../../../../engine/mvcc/keys.ts";
import { type Case, fixedCase, type Json, show, type Step, UNKNOWN_ID } from "../steps.ts";

const READS = `
  ping version status cluster cluster/status members leader health labels trend
  stores stores?state=2 stores/limit stores/check?state=up stores/progress?action=removing
  store/STORE store/${UNKNOWN_ID} store/x
  region/id/REGION region/id/${UNKNOWN_ID} region/id/0 region/id/x region/key/a
  regions regions/count regions/key?limit=2 regions/store/STORE regions/store/${UNKNOWN_ID}
  regions/sibling/REGION regions/size regions/writeflow regions/range-holes
  regions/check/miss-peer regions/check/down-peer regions/check/offline-peer
  regions/check/oversized-region regions/check/hist-size regions/replicated?startKey=&endKey=
  stats/region stats/region?count
  hotspot/regions/read hotspot/regions/write hotspot/stores hotspot/regions/history
  operators/${UNKNOWN_ID} operators/records schedulers schedulers?status=paused
  scheduler-config/balance-leader-scheduler/list scheduler-config/balance-hot-region-scheduler/list
  config config/schedule config/replicate config/pd-server config/cluster-version
  config/replication-mode config/label-property config/rules config/rule/pd/default
  config/rule/pd/none config/rules/group/none config/rule_groups config/placement-rule
  config/placement-rule/none config/region-label/rules config/region-label/rule/none
  gc/safepoint min-resolved-ts min-resolved-ts?scope=cluster checker/merge replication_mode/status
  service-middleware/config admin/cluster/markers/snapshot-recovering
  /pd/api/v2/keyspaces /pd/api/v2/ready /pd/ping /health /version
  /resource-manager/api/v1/config/groups /resource-manager/api/v1/config/controller`;

const hex = (key: string): string => Buffer.from(encodeKey(Key(key)), "latin1").toString("hex");
const RANGE = { start_key: hex("y1"), end_key: hex("y2") };

export const http = (line: string, body?: Json): Step => ({
  kind: "http",
  line,
  ...(body !== undefined && { body, label: show(body).slice(0, 50) }),
});

const exactly = (line: string): Step => ({ kind: "http", line, isExact: true });

export const pdRoutes = (): Case[] =>
  [reads(), settings(), stores(), schedulers(), rules(), operations()].map((steps) =>
    fixedCase("PD's HTTP", steps),
  );

/** An operator of an earlier case might still run, so this one comes first. */
export const noOperators = (): Case => fixedCase("PD's HTTP", [http("GET operators")]);

/** The placement driver may then lose its only store, so no other case may follow. */
export const storeRemoval = (): Case => fixedCase("PD's HTTP", [http("DELETE store/STORE")]);

const reads = (): Step[] =>
  READS.trim()
    .split(/\s+/)
    .map((path) => http(`GET ${path}`));

const settings = (): Step[] => [
  ...Object.entries({
    "leader-schedule-limit": 8,
    "schedule.max-merge-region-size": 20,
    "max-store-down-time": "1h",
    "location-labels": "zone,host",
    "max-snapshot-count": 4,
    "max-pending-peer-count": 4,
    "hot-region-schedule-limit": 4,
    "replica-schedule-limit": 4,
    "merge-schedule-limit": 4,
    "tolerant-size-ratio": 4,
    "hot-region-cache-hits-threshold": 4,
    "enable-cross-table-merge": "false",
    "enable-location-replacement": "false",
    "leader-schedule-policy": "size",
    "patrol-region-interval": "1h",
    "log.level": "info",
    "max-replicas": "x",
    "low-space-ratio": 7,
    none: 1,
  }).map(([name, value]) => http("POST config", { [name]: value })),
  http("POST config?ttlSecond=5", { "schedule.max-merge-region-keys": 0 }),
  http("POST admin/log", "info"),
];

const stores = (): Step[] => [
  http("POST store/STORE/label", { zone: "a" }),
  http("POST store/STORE/label", { "bad key": "a" }),
  exactly("GET labels"),
  http("GET labels/stores?name=zone&value=a"),
  http("POST store/STORE/weight", { leader: 1, region: 2 }),
  http("POST store/STORE/weight", { leader: -1, region: 2 }),
  http("POST store/STORE/limit", { rate: 30 }),
  http("POST store/STORE/limit", { rate: 0 }),
  http("POST stores/limit", { rate: 30 }),
  http("POST stores/limit?ttlSecond=5", { rate: 30 }),
  http(`DELETE store/${UNKNOWN_ID}`),
  http("DELETE stores/remove-tombstone"),
];

function schedulers(): Step[] {
  const add = (name: string): Step => http("POST schedulers", { name, store_id: "STORE" });
  const evict = "evict-leader-scheduler";
  return [
    add(evict),
    http(`GET scheduler-config/${evict}/list`),
    { ...add(evict), label: `${evict} again` },
    http(`POST scheduler-config/${evict}/config`, { store_id: "STORE" }),
    http(`DELETE schedulers/${evict}-STORE`),
    { ...http(`DELETE schedulers/${evict}-STORE`), label: "again" },
    { ...http(`GET scheduler-config/${evict}/list`), label: "after its removal" },
    add(evict),
    http(`DELETE scheduler-config/${evict}/delete/STORE`),
    ...["grant-leader", "evict-slow-store", "shuffle-leader", "balance-leader", "no"].map((name) =>
      add(`${name}-scheduler`),
    ),
    http("POST schedulers/balance-leader-scheduler", { delay: 30 }),
    exactly("GET schedulers?status=paused"),
    http("GET schedulers?status=paused&timestamp=true"),
    http("POST schedulers/all", { delay: 0 }),
    http("POST scheduler-config/balance-leader-scheduler/config", { batch: 4 }),
    http("POST checker/merge", { delay: 30 }),
    exactly("GET checker/merge"),
  ];
}

function rules(): Step[] {
  const rule = { count: 1, group_id: "g", id: "r", role: "voter", ...RANGE };
  const labels = {
    id: "l",
    labels: [{ key: "k", value: "v" }],
    rule_type: "key-range",
    data: [RANGE],
  };
  return [
    http("POST config/rule", rule),
    http("GET config/rule/g/r"),
    http("POST config/rule", { ...rule, count: 0 }),
    http("GET config/rules/region/REGION/detail"),
    http("DELETE config/rule/g/r"),
    { ...http("DELETE config/rule/g/r"), label: "again" },
    http("POST config/region-label/rule", labels),
    exactly("GET config/region-label/rule/l"),
    http("DELETE config/region-label/rule/l"),
    { ...http("DELETE config/region-label/rule/l"), label: "again" },
  ];
}

const operations = (): Step[] => [
  http("POST operators", { name: "transfer-leader", region_id: UNKNOWN_ID, to_store_id: "STORE" }),
  http("POST operators", { name: "none" }),
  http(`DELETE operators/${UNKNOWN_ID}`),
  http("POST regions/split", { split_keys: [hex("y5")] }),
  http("POST regions/scatter", RANGE),
  http("POST regions/accelerate-schedule", RANGE),
  http("POST regions/accelerate-schedule/batch", [RANGE]),
  http("DELETE gc/safepoint/reader"),
  http(`DELETE admin/cache/region/${UNKNOWN_ID}`),
  http("POST leader/transfer/none"),
  http("DELETE members/name/none"),
];
