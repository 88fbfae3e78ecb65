/**
 * Puts the permission checks in front of a node's gRPC services, HTTP routes and peer connections.
 * With permissions off nothing is put there, so requests cost what they cost without this module.
 */
import type { Socket } from "node:net";
import { type CallerClass, checkCaller } from "../../engine/access/authorize.ts";
import { METHOD_CLASSES } from "../../engine/access/methods.ts";
import { statusOf } from "../../engine/access/verdict.ts";
import type { AccessPolicy } from "../../engine/protocol/gen/accesspb.ts";
import type { Status } from "../../engine/protocol/status.ts";
import type { LogSettings } from "../config/log.ts";
import type { PermissionSettings } from "../config/permissions.ts";
import type { ServerCall } from "../../runtime/grpc/server-call.ts";
import type { ServedService } from "../../runtime/grpc/server.ts";
import { type Answer, HttpError, json, type Routes } from "../../runtime/http/server.ts";
import type { Logger } from "../../runtime/log.ts";
import { clientOf } from "../../runtime/network/tls.ts";
import { AuditLog } from "./audit.ts";
import { Callers } from "./callers.ts";
import { createCallChecks } from "./calls.ts";
import { CALLERS_HEADER } from "../service/callers-header.ts";
import { routeClass } from "./routes.ts";

export interface Guard {
  services(services: readonly ServedService[]): readonly ServedService[];
  /** For a unary call that is answered outside `services`: the status that refuses it, if any. */
  denial(call: ServerCall, request: unknown): Status | undefined;
  /** `only` is the class of all these routes. */
  routes(routes: Routes, only?: CallerClass): Routes;
  /** Whether `socket` may speak the protocol between nodes. If not, it is closed. */
  admitsPeer(socket: Socket): boolean;
  close(): void;
}

export const UNCLASSIFIED = "this call has no permission class, and is refused";
const MAX_LOGGED_LENGTH = 2048;

const OPEN: Guard = {
  services: (services) => services,
  denial: () => undefined,
  routes: (routes) => routes,
  admitsPeer: () => true,
  close: () => undefined,
};

/** `policy` is undefined while the node has no current one. */
export function createGuard(
  settings: LogSettings & { readonly permissions: PermissionSettings | undefined },
  policy: () => AccessPolicy | undefined,
  logger: Logger,
): Guard {
  const { permissions } = settings;
  if (permissions === undefined) return OPEN;
  const audit = new AuditLog(permissions.auditLog, settings, logger);
  const callers = new Callers(permissions, policy, audit);
  const checks = createCallChecks(callers);
  return {
    services: (services) =>
      services.map(({ service, handler }) => {
        for (const { path } of Object.values(service.methods))
          if (!METHOD_CLASSES.has(path)) logger.log("error", UNCLASSIFIED, { call: path });
        return { service, handler: checks.before(handler) };
      }),
    denial: (call, request) => checks.denial(call, request),
    routes: (routes, only) =>
      new Map(
        Array.from(routes, ([route, answer]) => {
          const needed = only ?? routeClass(route);
          if (needed === undefined) logger.log("error", UNCLASSIFIED, { call: route });
          return [route, checkedRoute(callers, route, needed, answer)];
        }),
      ),
    admitsPeer(socket) {
      const client = clientOf(socket);
      const refusal = checkCaller(callers.of(client), "node");
      if (refusal === undefined || !callers.refuses(refusal, "peer connection", client))
        return true;
      socket.on("error", () => undefined).destroy();
      return false;
    },
    close() {
      checks.close();
      audit.close();
    },
  };
}

function checkedRoute(
  callers: Callers,
  route: string,
  needed: CallerClass | undefined,
  answer: Answer,
): Answer {
  const isRead = route.startsWith("/");
  const call = isRead ? `GET ${route}` : route;
  return async (name, query, request) => {
    const { client, headers, target, body } = request;
    const rights = callers.of(client, headers[CALLERS_HEADER]);
    const refusal = checkCaller(rights, needed);
    if (refusal !== undefined && callers.refuses(refusal, call, client))
      return json(statusOf(refusal).message, refusal.type === "denied" ? 403 : 503);
    if (isRead) return answer(name, query, request);
    let status = 500;
    try {
      const page = await answer(name, query, request);
      ({ status } = page);
      return page;
    } catch (error) {
      if (error instanceof HttpError) ({ status } = error);
      throw error;
    } finally {
      // Other requests may hold keys, and `request` is a field that is redacted.
      const field = route.endsWith("/permissions") ? "change" : "request";
      const text = `${target} ${body}`.trim().slice(0, MAX_LOGGED_LENGTH);
      const event = { user: rights.name, call, remote: client?.remote, status, [field]: text };
      callers.audit.write("info", "change", event);
    }
  };
}
