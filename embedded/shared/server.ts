/** Serves the calls of guests with the handlers of `pd-server` and `tikv-server`. */
import { isWatch, methodOfPath } from "../../engine/placement/methods.ts";
import {
  CHANGE_DATA_SERVICE,
  KEYSPACE_SERVICE,
  PD_SERVICE,
  TIKV_SERVICE,
} from "../../engine/protocol/services.ts";
import { choosing, type Handler } from "../../runtime/grpc/server-call.ts";
import { LATEST_LEVEL } from "../../engine/base/features.ts";
import { withoutOldClients } from "../../server/service/old-clients.ts";
import { createGrpcServer, type GrpcServer, limitsFor } from "../../runtime/grpc/server.ts";
import { createBatchHandler } from "../../server/service/batch-commands.ts";
import { createServiceHandler, interning } from "../../server/service/handler.ts";
import type { Hosts } from "../nodes.ts";
import { withLoneGets, withLoneTimestamps } from "./lone-calls.ts";

export function createServer(hosts: Hosts, memoryBytes: number): GrpcServer {
  const { member, store, called } = hosts;
  const waking = (choose: (path: string) => Handler): Handler => {
    const handler = choosing(({ method }) => choose(method.path));
    return {
      ...handler,
      message(...given) {
        called();
        handler.message(...given);
      },
    };
  };
  const nameOf = interning(methodOfPath);
  const requests = createServiceHandler(member.requests, nameOf);
  const timestamps = withLoneTimestamps(requests, hosts);
  const placement = waking((path) => {
    if (path === PD_SERVICE.methods.Tso.path) return timestamps;
    return isWatch(nameOf(path)) ? member.watches : requests;
  });
  const single = createServiceHandler(store.requests);
  const batch = withLoneGets(
    createBatchHandler(store.requests, () => undefined),
    hosts,
  );
  const batchPath = TIKV_SERVICE.methods.BatchCommands.path;
  return createGrpcServer({
    // An embedded database takes the latest level when it opens.
    services: withoutOldClients(
      () => LATEST_LEVEL,
      [
        { service: PD_SERVICE, handler: placement },
        { service: KEYSPACE_SERVICE, handler: placement },
        { service: TIKV_SERVICE, handler: waking((path) => (path === batchPath ? batch : single)) },
        { service: CHANGE_DATA_SERVICE, handler: waking(() => store.streams) },
      ],
    ),
    ...limitsFor(memoryBytes),
  });
}
