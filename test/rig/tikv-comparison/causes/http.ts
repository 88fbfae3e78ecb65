/**
 * The accepted differences in the HTTP API of the placement driver, and in the output of `pd-ctl`.
 */
import type { Difference } from "../differences.ts";
import { isObject, type Json, type Step } from "../steps.ts";
import { type Cause, has, isTitled, says, wordsOf } from "./cause.ts";

const MISSING_FIELDS = wordsOf(`
  branch build_time hash build_ts git_hash deploy_path raft_bootstrap_time peer_address
  cpu_usage store_cpu total_flow_cpu cpu-read-rate slow_trend
  paused_at create_timestamp isolation-score witness-score`);

/** PD has these with the value 0 in the reply for a region that does not exist. */
const FIELDS_OF_NO_REGION = wordsOf(`
  approximate_keys approximate_size read_bytes read_keys written_bytes written_keys role_name`);

const MISSING_SETTINGS = wordsOf(`
  advertise-client-urls advertise-peer-urls affinity-schedule-limit auto-compaction-mode
  auto-compaction-retention-v2 batch block-safe-point-v1 byte-rate-rank-step-ratio client-urls
  controller count-rank-step-ratio cpu-rate-rank-step-ratio dashboard data-dir
  dst-tolerance-ratio enable-debug-metrics enable-diagnostic enable-for-tiflash enable-gogc-tuner
  enable-grpc-gateway enable-heartbeat-breakdown-metrics enable-heartbeat-concurrent-runner
  enable-joint-consensus enable-local-tso enable-placement-rules-cache enable-prevote
  enable-tikv-split-region enable-witness flow-round-by-digit force-new-cluster
  gc-tuner-threshold great-dec-ratio history-sample-duration history-sample-interval
  hot-regions-reserved-days hot-regions-write-interval initial-cluster initial-cluster-state
  initial-cluster-token join key-rate-rank-step-ratio keyspace label-property labels lease log
  max-affinity-merge-region-size max-concurrent-tso-proxy-streamings max-gap-reset-ts
  max-movable-hot-peer-size max-peer-number max-request-bytes max-store-preparing-time
  max-zombie-rounds metric metric-storage micro-service min-hot-byte-rate min-hot-cpu-rate
  min-hot-key-rate min-hot-query-rate min-resolved-ts-persistence-interval minor-dec-ratio name
  patrol-region-worker-count peer-urls pending-weight query-rate-rank-step-ratio
  quota-backend-bytes rank-formula-version read-priorities region-score-formula-version
  replication-mode runtime-services scheduler-max-waiting-operator schedulers-v2 security
  server-memory-limit server-memory-limit-gc-trigger
  slow-store-evicting-affected-store-ratio-threshold split-scatter-schedule-limit
  split-thresholds src-tolerance-ratio store-limit store-limit-version strict-picking-store
  switch-witness-interval tso-proxy-recv-from-client-timeout
  tso-update-physical-interval use-region-storage witness-schedule-limit write-leader-priorities
  write-peer-priorities`);

const UNSERVED_PATHS = wordsOf(`
  trend regions/check/oversized-region hotspot/regions/history config/replication-mode
  config/label-property replication_mode/status service-middleware/config /version
  admin/cluster/markers/snapshot-recovering admin/log admin/cache/region/99999
  /resource-manager/api/v1/config/groups /resource-manager/api/v1/config/controller
  stores/limit?ttlSecond=5 scheduler-config/balance-leader-scheduler/config
  regions/accelerate-schedule regions/accelerate-schedule/batch`);

const UNSERVED_SCHEDULERS = wordsOf("grant-leader-scheduler shuffle-leader-scheduler");

/** For each request, the field whose shape differs because of what the two clusters contain. */
const CONTENTS: Readonly<Record<string, string>> = {
  "GET config/region-label/rules": "body",
  "service-gc-safepoint": "body.service_gc_safe_points",
  "scheduler show --status disabled": "body",
  "region sibling REGION": "body.regions",
};

export const HTTP_CAUSES: readonly Cause[] = [
  {
    name: "json-additions",
    explains: inBody(({ path, tikv }) => tikv === undefined && path !== "body"),
  },
  { name: "json-null", explains: inBody(isNullOrEmpty) },
  { name: "json-omissions", explains: inBody(lacksField) },
  {
    name: "json-settings",
    explains: inBody(
      ({ step, path, rutile }) =>
        rutile === undefined && /config/.test(lineOf(step)) && MISSING_SETTINGS.has(lastName(path)),
    ),
  },
  {
    name: "json-contents",
    explains: inBody(
      ({ step, path, tikv, rutile }) =>
        CONTENTS[lineOf(step)] === path &&
        [tikv, rutile].includes("empty list") &&
        [tikv, rutile].some(isList),
    ),
  },
  { name: "unserved-route", explains: isUnserved },
  {
    name: "http-status",
    explains: ({ step, path, tikv, rutile }) =>
      lineOf(step) !== "" &&
      path === "status" &&
      isOneOf(tikv, 400, 500) &&
      isOneOf(rutile, 400, 404),
  },
  {
    name: "keyspace-name",
    explains: ({ step, replies }) =>
      isTitled(step, "POST /pd/api/v2/keyspaces with 21 letters") &&
      replies.rutile["status"] === 400,
  },
  {
    name: "running-scheduler",
    explains: ({ step, replies }) =>
      lineOf(step) === "POST schedulers" &&
      says(replies.tikv, "message", /scheduler (existed|duplicated)/) &&
      replies.rutile["status"] === 200,
  },
  {
    name: "last-store",
    explains: ({ step, replies }) =>
      isTitled(step, "DELETE store/STORE") && replies.rutile["status"] === 200,
  },
];

const lineOf = (step: Step): string => ("line" in step ? step.line : "");
const lastName = (path: string): string => path.slice(path.lastIndexOf(".") + 1);
const isOneOf = (status: Json | undefined, ...statuses: number[]): boolean =>
  statuses.includes(status as number);

/** In a shape, a list that has items. */
const isList = (shape: Json | undefined): boolean => has(shape, "[]");

/** A test that applies only where both systems have served the request. */
function inBody(test: Cause["explains"]): Cause["explains"] {
  return (difference) => {
    const { step, path, replies } = difference;
    const areServed = has(replies.tikv, "body") && has(replies.rutile, "body");
    return lineOf(step) !== "" && areServed && path.startsWith("body") && test(difference);
  };
}

function isNullOrEmpty({ step, path, tikv, rutile }: Difference): boolean {
  const line = lineOf(step);
  if (line === "GET /pd/api/v2/ready") return rutile === "null";
  if (tikv !== "null") return false;
  if (line === "GET stats/region?count") return isObject(rutile);
  if (line.startsWith("DELETE ")) return path === "body" && rutile === "string";
  return rutile === "empty list" || rutile === undefined;
}

function lacksField({ step, path, rutile, parents }: Difference): boolean {
  const [line, name] = [lineOf(step), lastName(path)];
  if (rutile !== undefined) return false;
  if (/region(\/id\/| )(0|99999)$/.test(line) && FIELDS_OF_NO_REGION.has(name)) return true;
  if (name === "version") return "group_id" in parents.tikv;
  return MISSING_FIELDS.has(name) || (line === "GET /health" && name === "reason");
}

function isUnserved({ step, replies }: Difference): boolean {
  if (step.kind !== "http" || !isOneOf(replies.rutile["status"], 400, 404, 405)) return false;
  const scheduler = step.line === "POST schedulers" && isObject(step.body) ? step.body["name"] : "";
  return (
    UNSERVED_PATHS.has(step.line.split(" ")[1]!) || UNSERVED_SCHEDULERS.has(scheduler as string)
  );
}
