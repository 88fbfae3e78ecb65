/** The permission check in front of simulated servers, as `server/access/` makes it. */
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
import { seededDraws } from "../base/decisions/decisions.ts";
import type { Machine, World } from "../kernel/world.ts";
import { pick } from "../base/random.ts";
import type { AccessPolicy } from "../../engine/protocol/gen/accesspb.ts";
import { type User, usersOf } from "../cluster/service/users.ts";
import { isFromFinisher } from "./finisher.ts";

const NO_NAMES = { nodes: [], admins: [] };
/** The default outlasts a run, so most seeds have a policy that can expire. */
const SHORT = { ...DEFAULT_PERMISSIONS, pollMs: 300, maxAgeMs: 1000 };

/** Call before the servers start. The request path, if the run has it, makes its own check. */
export function usePermissions(world: World): PermissionChecker {
  const random = seededDraws(world.decisions, "permissions");
  const permissions = pick(random, [DEFAULT_PERMISSIONS, SHORT, SHORT]);
  for (const store of world.stores) store.config = { ...store.config, permissions };
  const checker = new PermissionChecker(world);
  const seen = new WeakSet<object>();
  world.authorize = (machine, { from, request: call }) => {
    const user = usersOf(world).get(from);
    if (user === undefined || machine.state === undefined) return call;
    // A fault repeats calls. A denial is final only because gRPC does not.
    if (seen.has(call)) return { type: "lost" };
    seen.add(call);
    const { path } =
      machine.kind === "store"
        ? TIKV_SERVICE.methods[(call as TikvCall).method]
        : PD_METHODS[(call as PdCall).method];
    const verdict = user.decide(machine, user.rightsAt(machine), path, call.request);
    if (verdict.type === "allowed") return { ...call, request: verdict.request } as typeof call;
    const reply =
      machine.kind === "store" ? refusalReply((call as TikvCall).method, verdict) : undefined;
    return reply === undefined
      ? { type: "refused", ...statusOf(verdict) }
      : { type: "reply", reply };
  };
  return checker;
}

export function checkedUser(world: World, checker: PermissionChecker, name: string): User {
  const policyOf = ({ kind, state, clock }: Machine): AccessPolicy | undefined =>
    kind === "store"
      ? state && currentPolicy(state, readClock(clock, world.timeUs).monotonicMs)
      : state && accessPolicyOf(state);
  return {
    rightsAt: (machine) => rightsOf(NO_NAMES, policyOf(machine), name),
    decide(machine, rights, path, request) {
      if (isFromFinisher(request)) return { type: "allowed", request };
      const verdict = authorize(rights, path, request);
      const policy = policyOf(machine);
      if (machine.kind === "store" && policy !== undefined) {
        const call = { method: path.slice(path.lastIndexOf("/") + 1), request } as TikvCall;
        checker.checkAge(machine, policy);
        checker.checkVerdict(machine, policy, name, call, verdict);
      }
      return verdict;
    },
  };
}
