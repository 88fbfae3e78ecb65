/** The gRPC services on a placement member's client port, and which handler serves each method. */
import { isWatch, methodOfPath } from "../../engine/placement/methods.ts";
import { RESOURCE_MANAGER_SERVICE } from "../../engine/protocol/gen/resource_manager.ts";
import * as services from "../../engine/protocol/services.ts";
import { choosing, type Handler } from "../../runtime/grpc/server-call.ts";
import type { ServedService } from "../../runtime/grpc/server.ts";
import type { Forwarder } from "../service/forwarder.ts";
import { createServiceHandler, interning } from "../service/handler.ts";
import { type FindLeader, LeaderRoute } from "../../engine/service/leader-route.ts";
import type { Requests } from "../service/requests.ts";
import { BACKGROUND_TIMERS } from "../../runtime/timers.ts";

export function placementServices(
  requests: Requests,
  watches: Handler,
  forwarder: Forwarder,
  findLeader: FindLeader,
): readonly ServedService[] {
  const nameOf = interning(methodOfPath);
  const own = createServiceHandler(requests, nameOf);
  const handler = choosing(({ method }) => (isWatch(nameOf(method.path)) ? watches : own));
  const leader = new LeaderRoute({
    timers: BACKGROUND_TIMERS,
    findLeader,
    own,
    forwardTo: (address) => forwarder.to(address),
  });
  return [
    { service: services.PD_SERVICE, handler: forwarder.before(handler) },
    { service: services.KEYSPACE_SERVICE, handler },
    { service: services.META_STORAGE_SERVICE, handler },
    { service: RESOURCE_MANAGER_SERVICE, handler },
    { service: services.ETCD_KV_SERVICE, handler: leader },
    { service: services.ETCD_LEASE_SERVICE, handler: leader },
    { service: services.ETCD_WATCH_SERVICE, handler },
    { service: services.ETCD_CLUSTER_SERVICE, handler },
    { service: services.ETCD_MAINTENANCE_SERVICE, handler },
  ];
}
