/**
 * Clients that ask the placement driver for timestamps, in batches. What they get is checked at
 * once: greater than all that anybody had got before they asked, and given to nobody else.
 */
import { TsoRequest } from "../../engine/protocol/gen/pdpb.ts";
import { decide } from "../base/decisions/choices.ts";
import { below, between } from "../base/random.ts";
import { countOutcome } from "../checkers/history.ts";
import {
  checkTime,
  timestampsGranted,
  timestampsRequested,
  watchFirstWindow,
} from "../checkers/timestamps.ts";
import type { Client } from "../kernel/world.ts";
import type { BoundParams, ClientContext, Counts, WorkloadDefinition } from "./definition.ts";
import { ScriptClient } from "./script-client.ts";

export const TIMESTAMPS: WorkloadDefinition<Counts<"timestamps">> = {
  count: ({ timestamps = 0 }) => timestamps,
  client: timestampClient,
};

const PATIENCE_US = 3_000_000;

function timestampClient(context: ClientContext): Client {
  const { world, name, thinkUs } = context;
  const { hasBounds = false } = context.workload as BoundParams;
  watchFirstWindow(world);
  return new ScriptClient(context, (client) =>
    client.operate(thinkUs, function* ({ random }) {
      const [floor, askedUs] = [timestampsRequested(world), world.timeUs];
      const drawn = below(random, 4) === 0 ? between(random, 2, 500) : 1;
      const count = decide(random, "count", drawn, (said) => said > 0);
      const reply = yield* client.askPd(
        (header) => ({ method: "Tso", request: TsoRequest.make({ header, count }) }),
        PATIENCE_US,
      );
      if (reply?.method === "GetMembers") return;
      const granted = reply?.method === "Tso" ? reply.response : undefined;
      const first = granted?.header?.error === undefined ? granted?.timestamp : undefined;
      countOutcome(world, name, "timestamps", first === undefined ? "unknown" : "ok");
      if (granted === undefined || first === undefined) return;
      const grant = { client: name, ...first, count: granted.count };
      timestampsGranted(world, floor, grant);
      checkTime(world, askedUs, grant, hasBounds);
    }),
  );
}
