/** Connects the protection of lookups (`engine/service/safe-lookups/`) to a member's services. */
import { storeById } from "../../engine/placement/catalog/stores.ts";
import * as engine from "../../engine/placement/index.ts";
import { protectionLog } from "../../engine/protocol/protections.ts";
import { PD_SERVICE, TIKV_SERVICE, type TikvCall } from "../../engine/protocol/services.ts";
import { SafeLookups } from "../../engine/service/safe-lookups/safe-lookups.ts";
import type { Guard } from "../access/guard.ts";
import type { PdSettings } from "../config/pd.ts";
import type { ServerCall } from "../grpc/server-call.ts";
import type { ServedService } from "../grpc/server.ts";
import type { Logger } from "../log.ts";
import { createProbe } from "../network/probes.ts";
import { methodName } from "../service/handler.ts";
import { BACKGROUND_TIMERS } from "../timers.ts";
import type { MemberHost } from "./member-host.ts";
import { logEffect } from "./node.ts";

export type Lookups = SafeLookups<ServerCall>;

export const createLookups = (
  { name, tls, clientUrls }: PdSettings,
  { requests, driver }: MemberHost,
  guard: Guard,
  logger: Logger,
): Lookups =>
  new SafeLookups({
    timers: BACKGROUND_TIMERS,
    member: requests,
    ownName: name,
    ownAddress: ({ headers }) => headers[":authority"] ?? new URL(clientUrls[0]!).host,
    leads: () => engine.isLeader(driver.state),
    storeOf: (id) => storeById(engine.catalogOf(driver.state).stores, id),
    denial: (call, request) => guard.denial(call, request),
    probe: createProbe(tls),
    protected: (trait) => logEffect(logger, protectionLog(trait)),
  });

/** `services` check permissions. The stand-in needs none, because it refuses every call. */
export function withLookups(
  lookups: Lookups,
  services: readonly ServedService[],
): readonly ServedService[] {
  const unary = Object.entries(TIKV_SERVICE.methods).filter(
    ([, { clientStreaming, serverStreaming }]) => !clientStreaming && !serverStreaming,
  );
  const standIn: ServedService = {
    service: { ...TIKV_SERVICE, methods: Object.fromEntries(unary) },
    handler: {
      message(call, request) {
        const method = methodName(call.method.path) as TikvCall["method"];
        lookups.answerAsStandIn(call, method, request as object);
      },
    },
  };
  const protect = ({ service, handler }: ServedService): ServedService => ({
    service,
    handler: service === PD_SERVICE ? lookups.before(handler) : handler,
  });
  return [...services.map(protect), standIn];
}
