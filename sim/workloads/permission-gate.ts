/** The permission check in front of simulated servers, as `runtime/access/` makes it. */
import { authorize } from "../../engine/access/authorize.ts";
import { rightsOf } from "../../engine/access/rights.ts";
import { refusalReply, statusOf } from "../../engine/access/verdict.ts";
import { accessPolicyOf } from "../../engine/placement/index.ts";
import {
  PD_METHODS,
  type PdCall,
  TIKV_SERVICE,
  type TikvCall,
} from "../../engine/protocol/services.ts";
import { DEFAULT_PERMISSIONS } from "../../engine/store/defaults.ts";
import { currentPolicy } from "../../engine/store/index.ts";
import { PermissionChecker } from "../checkers/permissions.ts";
import { readClock } from "../clock/clock.ts";
import { seededDraws } from "../decisions/decisions.ts";
import type { World } from "../kernel/world.ts";
import { pick } from "../random.ts";

const NO_NAMES = { nodes: [], admins: [] };
/** The default outlasts a run, so most seeds have a policy that can expire. */
const SHORT = { ...DEFAULT_PERMISSIONS, pollMs: 300, maxAgeMs: 1000 };

/**
 * Call before the servers start. `users` has the names of client nodes. All other clients stand for
 * administrators, and are not checked.
 */
export function usePermissions(
  world: World,
  users: ReadonlyMap<number, string>,
): PermissionChecker {
  const random = seededDraws(world.decisions, "permissions");
  const permissions = pick(random, [DEFAULT_PERMISSIONS, SHORT, SHORT]);
  for (const store of world.stores) store.config = { ...store.config, permissions };
  const checker = new PermissionChecker(world);
  const seen = new WeakSet<object>();
  world.authorize = (machine, { from, request: call }) => {
    const user = users.get(from);
    if (user === undefined || machine.state === undefined) return call;
    // A fault repeats calls. A denial is final only because gRPC does not.
    if (seen.has(call)) return { type: "lost" };
    seen.add(call);
    const { monotonicMs } = readClock(machine.clock, world.timeUs);
    const [policy, { path }] =
      machine.kind === "store"
        ? [
            currentPolicy(machine.state, monotonicMs),
            TIKV_SERVICE.methods[(call as TikvCall).method],
          ]
        : [accessPolicyOf(machine.state), PD_METHODS[(call as PdCall).method]];
    const verdict = authorize(rightsOf(NO_NAMES, policy, user), path, call.request);
    if (machine.kind === "store" && policy !== undefined) {
      checker.checkAge(machine, policy);
      checker.checkVerdict(machine, policy, user, call as TikvCall, verdict);
    }
    if (verdict.type === "allowed") return { ...call, request: verdict.request } as typeof call;
    const reply =
      machine.kind === "store" ? refusalReply((call as TikvCall).method, verdict) : undefined;
    return reply === undefined
      ? { type: "refused", ...statusOf(verdict) }
      : { type: "reply", reply };
  };
  return checker;
}
