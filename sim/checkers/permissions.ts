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
    const roles = policy.users.find(({ name }) => name === user)?.roles ?? [];
    const grants = policy.roles
      .flatMap((role) => (roles.includes(role.name) ? role.grants : []))
      .filter(({ write }) => write || !needs.write);
    const isGranted = needs.groups.every((keys) =>
      grants.some(({ prefix }) => keys.every((key) => key.startsWith(prefix))),
    );
    const what = `${call.method} of ${needs.groups.join(" ")} by ${user}`;
    const text = isGranted ? `refuses ${what}` : `allows ${what}`;
    this.expect(isGranted === (verdict.type === "allowed"), store.name, text);
  }

  expect(holds: boolean, who: string, otherwise: string): void {
    if (holds) passed(this.#world, "permissions");
    else violated(this.#world, "permissions", `${who} ${otherwise}`, { nodes: [who] });
  }
}

/**
 * Each group of keys must have the prefix of one grant. That is exact for the workload: its
 * prefixes do not adjoin, and no bound of its scans is the end of one.
 */
function needsOf({
  method,
  request,
}: TikvCall): { readonly write: boolean; readonly groups: readonly string[][] } | undefined {
  const each = (keys: readonly string[]): string[][] => keys.map((key) => [key]);
  if (method === "KvGet") return { write: false, groups: [[request.key]] };
  if (method === "KvScan") return { write: false, groups: [[request.startKey, request.endKey]] };
  if (method === "KvCommit" || method === "KvBatchRollback")
    return { write: true, groups: each(request.keys) };
  if (method !== "KvPrewrite" && method !== "KvPessimisticLock") return undefined;
  const secondaries = method === "KvPrewrite" ? request.secondaries : [];
  const keys = [request.primaryLock, ...request.mutations.map(({ key }) => key), ...secondaries];
  return { write: true, groups: each(keys) };
}
