/** Lists, adds and cancels operators. As in PD, an operator is shown as one line of text. */
import { finishedOperators, runningOperators } from "../../engine/placement/admin/queries.ts";
import type { OperatorRequest } from "../../engine/placement/admin-types.ts";
import { RULE_ROLES } from "../../engine/placement/policy/rules.ts";
import {
  lastAdminOperator,
  lastOperator,
} from "../../engine/placement/schedule/operators/controller.ts";
import { describeStep, type Operator } from "../../engine/placement/schedule/operators/operator.ts";
import { json } from "../../runtime/http/server.ts";
import { leaderContext, submit } from "./context.ts";
import type { ApiContext, Resource } from "./context.ts";
import { duration, time, wallMsOf } from "./format.ts";
import { badRequest, fieldsOf, hexKey, list, notFound, oneOf, string, unsigned } from "./input.ts";
import type { Fields } from "./input.ts";
import { findRegion } from "./region-json.ts";

const ALL_REGIONS = 0;
const idOf = (body: Fields, name: string): number => unsigned(body[name], name);

const PARSERS: Readonly<Record<string, (body: Fields) => OperatorRequest>> = {
  "transfer-leader": (body) => ({ type: "transfer-leader", store: idOf(body, "to_store_id") }),
  "transfer-peer": (body) => ({
    type: "transfer-peer",
    from: idOf(body, "from_store_id"),
    to: idOf(body, "to_store_id"),
  }),
  "transfer-region": parseTransfer,
  "add-peer": (body) => ({ type: "add-peer", store: idOf(body, "store_id") }),
  "add-learner": (body) => ({ type: "add-learner", store: idOf(body, "store_id") }),
  "remove-peer": (body) => ({ type: "remove-peer", store: idOf(body, "store_id") }),
  "merge-region": (body) => ({ type: "merge-region", target: idOf(body, "target_region_id") }),
  "split-region": parseSplit,
  "scatter-region": (body) => ({
    type: "scatter-region",
    group: string(body["group"] ?? "", "group"),
  }),
};

export function operatorRoutes(api: ApiContext): Resource {
  return {
    "GET /operators": (_, query) => {
      const kinds = query.getAll("kind");
      const operators = runningOperators(leaderContext(api)).filter(
        (operator) => kinds.length === 0 || kindsOf(operator).some((kind) => kinds.includes(kind)),
      );
      return json(operators.map(describe));
    },
    "GET /operators/records": (_, query) => {
      const fromMs = 1000 * unsigned(query.get("from") ?? 0, "from");
      const finished = finishedOperators(leaderContext(api));
      return json(finished.filter(({ sinceMs }) => wallMsOf(sinceMs) >= fromMs).map(describe));
    },
    "GET /operators/*": (id, query) => {
      const last = query.get("kind") === "admin" ? lastAdminOperator : lastOperator;
      const operator =
        last(leaderContext(api).leadership, unsigned(id, "the region id")) ?? notFound("operator");
      return json(`status: ${operator.status.toUpperCase()}, operator: ${describe(operator)}`);
    },
    "POST /operators": (_, __, http) => {
      const body = fieldsOf(http);
      const name = oneOf(body["name"], "name", Object.keys(PARSERS));
      const region = idOf(body, name === "merge-region" ? "source_region_id" : "region_id");
      return submit(
        api,
        { type: "add_operator", region, request: PARSERS[name]!(body) },
        "The operator is created.",
      );
    },
    "DELETE /operators": () =>
      submit(
        api,
        { type: "cancel_operator", region: ALL_REGIONS },
        "All pending operators are canceled.",
      ),
    "DELETE /operators/*": (id) => {
      const region = findRegion(api.driver.state, id).region.id;
      return submit(api, { type: "cancel_operator", region }, "The pending operator is canceled.");
    },
  };
}

function parseTransfer(body: Fields): OperatorRequest {
  const stores = list(body["to_store_ids"], "to_store_ids", unsigned);
  const roles = list(body["peer_roles"], "peer_roles", (role, name) =>
    oneOf(role, name, RULE_ROLES),
  );
  if (roles.length > 0 && roles.length !== stores.length)
    badRequest("peer_roles must have one role for each store");
  if (roles.indexOf("leader") !== roles.lastIndexOf("leader"))
    badRequest("peer_roles has more than one leader");
  let leader = stores[roles.indexOf("leader")];
  if (roles.includes("follower"))
    leader ??= stores[roles.indexOf("voter")] ?? badRequest("peer_roles needs a leader or a voter");
  const voters = stores.filter((_, i) => roles[i] !== "learner");
  return {
    type: "transfer-region",
    voters,
    learners: stores.filter((_, i) => roles[i] === "learner"),
    leader,
  };
}

function parseSplit(body: Fields): OperatorRequest {
  const policy = oneOf(body["policy"], "policy", ["scan", "approximate", "usekey"]);
  if (policy !== "usekey") return { type: "split-region", keys: [] };
  const keys = list(body["keys"], "keys", hexKey);
  return keys.length > 0
    ? { type: "split-region", keys }
    : badRequest("the policy usekey needs keys");
}

function kindsOf({ plan }: Operator): readonly string[] {
  const kinds = new Set<string>([plan.kind]);
  for (const { type } of plan.steps) {
    if (type === "transfer_leader") kinds.add("leader");
    else kinds.add(type === "split" || type === "merge" ? type : "region");
  }
  return [...kinds];
}

function describe(operator: Operator): string {
  const { plan, region, version, confVer, current, status, createdMs, sinceMs } = operator;
  const details = [
    `kind:${kindsOf(operator).join(",")}`,
    `region:${region}(${version}, ${confVer})`,
    `createAt:${time(wallMsOf(createdMs))}`,
    `currentStep:${current}`,
    `steps:[${plan.steps.map((step, i) => `${i}:{${describeStep(step)}}`).join(", ")}]`,
  ];
  const text = `${plan.description} (${details.join(", ")})`;
  if (status === "running") return text;
  const end = `finishAt:${time(wallMsOf(sinceMs))}, duration:${duration(sinceMs - createdMs)}`;
  return `${text} ${status === "success" ? "finished" : status} (${end})`;
}
