/** Puts the refusal of old clients in front of a node's gRPC services. */
import type { FeatureLevel } from "../../engine/base/features.ts";
import { refusingOldClients } from "../../engine/service/oldest-client.ts";
import type { ServedService } from "../../runtime/grpc/server.ts";

export const withoutOldClients = (
  level: () => FeatureLevel,
  services: readonly ServedService[],
): readonly ServedService[] =>
  services.map(({ service, handler }) => ({
    service,
    handler: refusingOldClients(level, handler),
  }));
