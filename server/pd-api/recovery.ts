/** Unsafe recovery, and the route by which `rutile ctl recover-pd` installs a catalog. */
import { hex } from "../../engine/base/bytes.ts";
import { compareStarts } from "../../engine/base/range-set.ts";
import type { CallContext } from "../../engine/placement/answer.ts";
import { describeProgress } from "../../engine/placement/recovery/rounds.ts";
import type { RecoveryOrder } from "../../engine/placement/catalog/recovery-state.ts";
import { type HttpRequest, json } from "../../runtime/http/server.ts";
import { type ApiContext, type Resource, leaderContext, submit } from "./context.ts";
import { time } from "./format.ts";
import {
  badRequest,
  bodyOf,
  boolean,
  expected,
  fieldsOf,
  list,
  record,
  string,
  unsigned,
} from "./input.ts";

const ACCEPTED = "Request has been accepted.";
/** pd-ctl omits `timeout` when it has this value. */
const DEFAULT_TIMEOUT_SECONDS = 300;
const MAX_TIMEOUT_SECONDS = 365 * 24 * 3600;
/** Accepted without effect: a plan is sent until it is executed, and ranges are always checked. */
const IGNORED = [
  "plan-execution-timeout",
  "plan_execution_timeout",
  "disable-paranoid-check",
  "disable_paranoid_check",
] as const;

export function recoveryRoutes(api: ApiContext): Resource {
  return {
    "POST /admin/unsafe/remove-failed-stores": (_name, _query, request) =>
      submit(api, removalOf(request), ACCEPTED),
    "POST /admin/unsafe/remove-failed-stores/abort": () =>
      submit(api, { type: "abort_recovery" }, ACCEPTED),
    "GET /admin/unsafe/remove-failed-stores/show": () => json(stagesOf(leaderContext(api))),
    "GET /admin/recover-pd": () => {
      const { bootstrapped, clusterId = 0n } = leaderContext(api).catalog;
      return json({ bootstrapped, cluster_id: String(clusterId) });
    },
    "POST /admin/recover-pd": (_name, _query, request) => {
      const encoded = new Uint8Array(
        Buffer.from(string(fieldsOf(request)["catalog"], "catalog"), "base64"),
      );
      return submit(api, { type: "rebuild_catalog", encoded }, "The catalog is rebuilt.");
    },
  };
}

function removalOf(request: HttpRequest): RecoveryOrder {
  const fields = record(bodyOf(request), "the request body", [
    "stores",
    "timeout",
    "auto-detect",
    ...IGNORED,
  ]);
  const stores = list(fields.stores, "stores", unsigned);
  const detects = boolean(fields["auto-detect"] ?? false, "auto-detect");
  if (detects !== (stores.length === 0))
    badRequest("give either the ids of the failed stores in stores, or auto-detect");
  const seconds = unsigned(fields.timeout ?? DEFAULT_TIMEOUT_SECONDS, "timeout");
  if (seconds < 1 || seconds > MAX_TIMEOUT_SECONDS)
    expected("timeout", `1 to ${MAX_TIMEOUT_SECONDS} seconds`, seconds);
  return {
    type: "remove_failed_stores",
    stores: detects ? undefined : stores,
    timeoutMs: seconds * 1000,
  };
}

/** PD's list of stages. Scripts match the `info` of the last one. */
function stagesOf({ catalog, leadership, now }: CallContext): readonly object[] {
  const { run, affected } = catalog.recovery;
  if (run === undefined) return [{ info: "No on-going recovery." }];
  const isRunning = run.endedMs === 0;
  const result =
    run.failure === "" ? "Unsafe recovery Finished" : `Unsafe recovery Failed: ${run.failure}`;
  const empty = affected.filter(({ source }) => source === 0).length;
  return [
    {
      info: "Unsafe recovery enters collect report stage",
      time: time(run.startedMs),
      details: [`Failed stores ${run.failedStores.join(", ") || "none"}`],
    },
    {
      info: isRunning ? "Collecting reports from alive stores" : result,
      time: time(isRunning ? now.wallMs : run.endedMs),
      details: [
        ...(isRunning && leadership.recovery !== undefined
          ? [describeProgress(leadership.recovery)]
          : []),
        `ranges that may have lost writes: ${affected.length - empty}`,
        `ranges that have lost all data: ${empty}`,
      ],
      affected_ranges: affected
        .toSorted(compareStarts)
        .map(({ start, end, source, store, region }) => ({
          start_key: hex(start).toUpperCase(),
          end_key: hex(end).toUpperCase(),
          loss: source === 0 ? "all" : "possible",
          old_region_id: source === 0 ? null : source,
          region_id: region,
          store_id: store,
        })),
    },
  ];
}
