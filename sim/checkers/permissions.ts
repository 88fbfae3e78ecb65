/**
 * A store decides by a policy that PD has not replaced more than its maximum age ago, never returns
 * to an earlier one, and allows a user exactly the keys that the policy grants.
 */
import type { Verdict } from "../../engine/access/verdict.ts";
import type { AccessPolicy } from "../../engine/protocol/gen/accesspb.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { passed, violated } from "./verdict.ts";
import { MAX_DRIFT } from "../clock/clock.ts";
import { on } from "../kernel/run-state.ts";
import { STORE_STEPPED } from "../kernel/events.ts";
import { escaped, type Key, keyAfter, prefixEnd } from "../../engine/base/bytes.ts";

export class PermissionChecker {
  readonly #world: World;
  /** Ascending revisions, and when a member first had each. */
  readonly #revisions: { readonly revision: number; readonly atUs: number }[] = [];
  readonly #used = new Map<StoreMachine, number>();

  constructor(world: World) {
    this.#world = world;
    on(world, STORE_STEPPED, () => {
      for (const { state } of world.members) {
        const revision = state?.catalog.access.revision ?? 0;
        if (revision > (this.#revisions.at(-1)?.revision ?? 0))
          this.#revisions.push({ revision, atUs: world.timeUs });
      }
    });
  }

  checkAge(store: StoreMachine, { revision }: AccessPolicy): void {
    const replacedUs = this.#revisions.find((later) => later.revision > revision)?.atUs;
    const ageMs = (this.#world.timeUs - (replacedUs ?? Infinity)) / 1000;
    const limitMs = (store.config.permissions?.maxAgeMs ?? 0) / (1 - MAX_DRIFT / 1e6) + 1;
    this.expect(ageMs <= limitMs, store.name, `uses a policy that was replaced ${ageMs} ms ago`);
    const isLatest = revision >= (this.#used.get(store) ?? 0);
    this.expect(isLatest, store.name, `has returned to the earlier policy ${revision}`);
    this.#used.set(store, revision);
  }

  checkVerdict(
    store: StoreMachine,
    policy: AccessPolicy,
    user: string,
    call: TikvCall,
    verdict: Verdict,
  ): void {
    const needs = needsOf(call);
    if (needs === undefined) return;
    const isGranted = grantsAll(policy, user, needs);
    const what = `${call.method} of ${needs.ranges.map((range) => range.map((key) => escaped(key)).join("..")).join(" ")} by ${user}`;
    const text = isGranted ? `refuses ${what}` : `allows ${what}`;
    this.expect(isGranted === (verdict.type === "allowed"), store.name, text);
  }

  expect(holds: boolean, who: string, otherwise: string): void {
    if (holds) passed(this.#world, "permissions");
    else violated(this.#world, "permissions", `${who} ${otherwise}`, { nodes: [who] });
  }
}

interface Needs {
  readonly write: boolean;
  /** Each must lie within one grant. That is exact, as no two granted prefixes adjoin. */
  readonly ranges: readonly (readonly [start: Key, end: Key])[];
}

/** A user without an entry in the policy is refused even a request of no keys. */
export function grantsAll(policy: AccessPolicy, user: string, needs: Needs): boolean {
  const roles = policy.users.find(({ name }) => name === user)?.roles;
  if (roles === undefined) return false;
  const grants = policy.roles
    .flatMap((role) => (roles.includes(role.name) ? role.grants : []))
    .filter(({ write }) => write || !needs.write);
  return needs.ranges.every(([start, end]) =>
    grants.some(({ prefix }) => start.startsWith(prefix) && end !== "" && end <= prefixEnd(prefix)),
  );
}

const forKeys = (write: boolean, keys: readonly Key[]): Needs => ({
  write,
  ranges: keys.map((key) => [key, keyAfter(key)]),
});

/** Undefined for a request that may be narrowed instead of refused, or that no user sends. */
function needsOf({ method, request }: TikvCall): Needs | undefined {
  if (method === "KvGet" || method === "MvccGetByKey" || method === "KvCleanup")
    return forKeys(false, [request.key]);
  if (
    method === "KvBatchGet" ||
    method === "KvBufferBatchGet" ||
    method === "KvCheckSecondaryLocks"
  )
    return forKeys(false, request.keys);
  if (method === "KvResolveLock" || method === "KVPessimisticRollback")
    return request.keys.length === 0 ? undefined : forKeys(false, request.keys);
  if (method === "KvScan" && request.reverse)
    return { write: false, ranges: [[request.endKey, request.startKey]] };
  if (method === "KvScan" || method === "KvScanLock")
    return { write: false, ranges: [[request.startKey, request.endKey]] };
  if (method === "KvTxnHeartBeat") return forKeys(true, [request.primaryLock]);
  if (method === "KvCommit" || method === "KvBatchRollback") return forKeys(true, request.keys);
  if (method !== "KvPrewrite" && method !== "KvPessimisticLock") return undefined;
  if (method === "KvPrewrite" && request.range !== undefined)
    return { write: true, ranges: [[request.range.startKey, request.range.endKey]] };
  const secondaries = method === "KvPrewrite" ? request.secondaries : [];
  return forKeys(true, [
    request.primaryLock,
    ...request.mutations.map(({ key }) => key),
    ...secondaries,
  ]);
}
