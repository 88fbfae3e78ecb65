/**
 * Clients that ask the placement driver for timestamps, in batches. What they get is checked at
 * once: greater than all that anybody had got before they asked, and given to nobody else.
 */
import { TsoRequest } from "../../engine/protocol/gen/pdpb.ts";
import {
  timestampsGranted,
  timestampsRequested,
  timestampChecker,
} from "../checkers/timestamps.ts";
import { decide } from "../base/decisions/choices.ts";
import type { Client } from "../kernel/world.ts";
import { below, between } from "../base/random.ts";
import { countOutcome } from "../checkers/history.ts";
import { placementClient } from "./placement-client.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";

export const TIMESTAMPS: WorkloadDefinition<Counts<"timestamps">> = {
  count: ({ timestamps = 0 }) => timestamps,
  client: timestampClient,
};

function timestampClient({ world, node, name, thinkUs }: ClientContext): Client {
  const timestamps = timestampChecker(world);
  let asked = timestampsRequested(timestamps);
  return placementClient(world, node, name, thinkUs, {
    ask(header, random) {
      asked = timestampsRequested(timestamps);
      const drawn = below(random, 4) === 0 ? between(random, 2, 500) : 1;
      const count = decide(random, "count", drawn, (said) => said > 0);
      return { method: "Tso", request: TsoRequest.make({ header, count }) };
    },
    answered(reply) {
      const granted = reply?.method === "Tso" ? reply.response : undefined;
      const first = granted?.header?.error === undefined ? granted?.timestamp : undefined;
      countOutcome(world, name, "timestamps", first === undefined ? "unknown" : "ok");
      if (granted === undefined || first === undefined) return;
      const { physical, logical } = first;
      const { count } = granted;
      timestampsGranted(world, asked, { client: name, physical, logical, count });
    },
  });
}
