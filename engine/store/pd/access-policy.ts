/**
 * A store with permissions polls PD for the access policy. One call is in flight at a time, so
 * answers cannot overtake each other, and the store takes whatever PD has: also an older policy,
 * after PD was restored.
 */
import { EMPTY_POLICY } from "../../access/policy.ts";
import type { AccessPolicy } from "../../protocol/gen/accesspb.ts";
import type { GetAccessPolicyResponse } from "../../protocol/gen/pdpb.ts";
import type { StoreConfig } from "../types.ts";
import { callPd, isPdCallPending } from "./calls.ts";
import { header } from "./header.ts";
import type { PdState } from "./state.ts";
import type { PdTurn } from "./turn.ts";
import { dueAt } from "../context.ts";

const PURPOSE = { type: "access_policy" } as const;

/** Undefined before PD's first answer, and once its last one is too old. */
export function currentPolicy(
  { config, pd }: { readonly config: StoreConfig; readonly pd: PdState },
  monotonicMs: number,
): AccessPolicy | undefined {
  const { policy, confirmedAt } = pd.access;
  return monotonicMs - confirmedAt < (config.permissions?.maxAgeMs ?? 0) ? policy : undefined;
}

export const accessPolicyDueAt = ({ pd }: Pick<PdTurn, "pd">, config: StoreConfig): number =>
  dueAt(pd.access.askedAt, config.permissions?.pollMs ?? 0);

export function pollAccessPolicy(turn: PdTurn): void {
  const { permissions } = turn.storeConfig;
  if (permissions === undefined) return;
  const { access } = turn.pd;
  const now = turn.now.monotonicMs;
  if (now - access.askedAt < permissions.pollMs || isPdCallPending(turn, PURPOSE)) return;
  turn.pd.access = { ...access, askedAt: now };
  callPd(turn, PURPOSE, {
    method: "GetAccessPolicy",
    request: {
      header: header(turn),
      storeId: turn.store,
      revision: access.policy?.revision ?? 0,
      enforces: permissions.enforces,
    },
  });
}

/** The policy was PD's at some time after `askedAt`, so its age counts from there. */
export function onAccessPolicy(
  turn: PdTurn,
  askedAt: number,
  response: GetAccessPolicyResponse,
): void {
  if (response.header?.error !== undefined) return;
  const policy = response.policy ?? turn.pd.access.policy ?? EMPTY_POLICY;
  const before = turn.pd.access.policy?.revision ?? 0;
  const isNew = response.policy !== undefined;
  // The next call tells PD that the change is in force.
  turn.pd.access = { policy, confirmedAt: askedAt, askedAt: isNew ? -Infinity : askedAt };
  if (!isNew) return;
  const fields = { revision: policy.revision };
  const [level, message] =
    policy.revision < before
      ? (["warn", "PD has an older access policy, so revoked rights may be back"] as const)
      : (["info", "loaded the access policy"] as const);
  turn.effects.push({ type: "log", level, message, fields });
}
