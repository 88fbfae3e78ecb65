/** Gives the engine's checks of gRPC calls the callers' certificates and the audit log. */
import { authorize } from "../../engine/access/authorize.ts";
import { METHOD_CLASSES } from "../../engine/access/methods.ts";
import { CallChecks } from "../../engine/service/call-checks.ts";
import type { ServerCall } from "../../runtime/grpc/server-call.ts";
import { methodName } from "../service/handler.ts";
import { BACKGROUND_TIMERS } from "../../runtime/timers.ts";
import type { Callers } from "./callers.ts";
import { CALLERS_HEADER } from "../service/callers-header.ts";

export const createCallChecks = (callers: Callers): CallChecks<ServerCall> =>
  new CallChecks({
    timers: BACKGROUND_TIMERS,
    enforces: callers.enforces,
    rightsOf: (call) => callers.of(call.connection.client, call.headers[CALLERS_HEADER]),
    decide({ connection: { client } }, rights, path, request) {
      const verdict = authorize(rights, path, request);
      if (verdict.type !== "allowed" && callers.refuses(verdict, path, client)) return verdict;
      if (rights.kind !== "node" && isChange(path)) {
        const event = { user: rights.name, call: path, remote: client?.remote };
        callers.audit.writeLimited("info", "change", event);
      }
      return callers.enforces ? verdict : { type: "allowed", request };
    },
  });

function isChange(path: string): boolean {
  const needed = METHOD_CLASSES.get(path);
  return needed === "change" || (needed === "gc" && !methodName(path).startsWith("Get"));
}
