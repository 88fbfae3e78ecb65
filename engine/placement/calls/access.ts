/** The access policy at the leader: an administrator's changes, and the stores that poll for it. */
import type { Catalog } from "../catalog/catalog.ts";
import { applyChange } from "../../access/policy.ts";
import * as idMap from "../../base/id-map.ts";
import type { AccessChange } from "../../protocol/gen/accesspb.ts";
import type { GetAccessPolicyRequest } from "../../protocol/gen/pdpb.ts";
import { storeById } from "../catalog/stores.ts";
import { type Answer, type CallContext, header, reply } from "../answer.ts";

/** Why the change would be refused now. Applying it checks again. */
export function accessProblem(catalog: Catalog, change: AccessChange): string | undefined {
  const result = applyChange(catalog.access, change);
  return typeof result === "string" ? result : undefined;
}

/** The reply has the policy only if the store has another revision. */
export function getAccessPolicy(context: CallContext, request: GetAccessPolicyRequest): Answer {
  const { catalog, leadership } = context;
  const { storeId, revision, enforces } = request;
  if (storeById(catalog.stores, storeId) !== undefined) {
    const poll = { atMs: context.now.monotonicMs, revision, enforces };
    const accessPolls = idMap.set(leadership.accessPolls, storeId, poll);
    context.leadership = { ...leadership, accessPolls };
  }
  const policy = revision === catalog.access.revision ? undefined : catalog.access;
  return reply("GetAccessPolicy", { header: header(catalog), policy });
}
