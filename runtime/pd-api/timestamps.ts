/**
 * Moves the timestamp oracle forward, as BR does before it restores versions of another cluster.
 */
import { MAX_TIMESTAMP, physicalOf, Timestamp } from "../../engine/base/timestamp.ts";
import * as pdpb from "../../engine/protocol/gen/pdpb.ts";
import { json } from "../http/server.ts";
import { leaderContext, outcomePage } from "./context.ts";
import type { ApiContext, Resource } from "./context.ts";
import { boolean, expected, fieldsOf, string } from "./input.ts";

export function timestampRoutes(api: ApiContext): Resource {
  return {
    "POST /admin/reset-ts": async (_, __, request) => {
      const fields = fieldsOf(request);
      const digits = string(fields["tso"], "tso");
      if (!/^\d{1,20}$/.test(digits) || BigInt(digits) > MAX_TIMESTAMP) {
        expected("tso", "a timestamp in decimal digits", digits);
      }
      const physical = physicalOf(Timestamp(BigInt(digits)));
      const keepsLarger = boolean(fields["force-use-larger"] ?? false, "force-use-larger");
      const { catalog, leadership } = leaderContext(api);
      // BR ignores a 403, so no other failure may have that status.
      if (!keepsLarger && physical < leadership.oracle.physical) {
        return json("the specified ts is smaller than now", 403);
      }
      const problem = await api.call({
        method: "SyncMaxTS",
        request: pdpb.SyncMaxTSRequest.make({
          header: pdpb.RequestHeader.make({ clusterId: catalog.clusterId ?? 0n }),
          maxTs: pdpb.Timestamp.make({ physical }),
        }),
      });
      return outcomePage(problem, "Reset ts successfully.");
    },
  };
}
