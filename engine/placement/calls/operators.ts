/** Calls by which clients split and scatter regions, and ask how far that has come. */
import { Key, keyToBytes } from "../../base/bytes.ts";
import {
  type GetOperatorRequest,
  OperatorStatus,
  type ScatterRegionRequest,
} from "../../protocol/gen/pdpb.ts";
import { INVALID_ARGUMENT } from "../../protocol/status.ts";
import { byId } from "../catalog/registry.ts";
import { lastOperator, MAX_OPERATORS } from "../schedule/operators/controller.ts";
import { splitJobProblem } from "../schedule/jobs/split-jobs.ts";
import { type Answer, type CallContext, failure, header, refuse, reply } from "../answer.ts";

export function scatterRegion(context: CallContext, request: ScatterRegionRequest): Answer {
  const { regionId, regionsId, group, skipStoreLimit } = request;
  if (regionsId.length > MAX_OPERATORS)
    return refuse(INVALID_ARGUMENT, `at most ${MAX_OPERATORS} regions can be scattered at once`);
  if (regionsId.length === 0 && byId(context.leadership.registry, regionId) === undefined) {
    return failure(
      context.catalog,
      "ScatterRegion",
      "region_not_found",
      `region ${regionId} not found`,
    );
  }
  const regions = regionsId.length > 0 ? regionsId : [regionId];
  return {
    type: "bulk",
    request: { type: "scatter", caller: "ScatterRegion", regions, group, skipStoreLimit },
  };
}

export function splitRegions(
  context: CallContext,
  caller: "SplitRegions" | "SplitAndScatterRegions",
  keys: readonly Key[],
  group: string,
): Answer {
  const problem = splitJobProblem(context, keys);
  if (problem !== undefined) return failure(context.catalog, caller, "unknown", problem);
  return { type: "split", request: { caller, keys, group } };
}

const STATUSES = {
  running: OperatorStatus.RUNNING,
  success: OperatorStatus.SUCCESS,
  timeout: OperatorStatus.TIMEOUT,
  cancel: OperatorStatus.CANCEL,
  replace: OperatorStatus.REPLACE,
} as const;

export function getOperator(context: CallContext, { regionId }: GetOperatorRequest): Answer {
  const operator = lastOperator(context, regionId);
  if (operator === undefined)
    return failure(
      context.catalog,
      "GetOperator",
      "region_not_found",
      `no operator of region ${regionId}`,
    );
  const { description, steps, kind } = operator.plan;
  const moved = steps.every(({ type }) => type === "transfer_leader") ? "leader" : "region";
  return reply("GetOperator", {
    header: header(context.catalog),
    regionId,
    desc: keyToBytes(Key(description)),
    status: STATUSES[operator.status],
    kind: keyToBytes(Key(kind === "merge" || kind === "split" ? kind : moved)),
  });
}
