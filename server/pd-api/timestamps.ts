/**
 * Moves the timestamp oracle forward, as BR does before it restores versions of another cluster.
 */
import { MAX_TIMESTAMP, physicalOf, Timestamp } from "../../engine/base/timestamp.ts";
import { earlyExpiry } from "../../backup/core/early-expiry.ts";
import { Cluster, type KeySpace } from "../../client/core/routing/cluster.ts";
import { ClientError } from "../../client/core/errors.ts";
import { Ending } from "../../client/core/calls/signals.ts";
import { membersOf } from "../../engine/placement/index.ts";
import * as pdpb from "../../engine/protocol/gen/pdpb.ts";
import { chance, MonotonicClock } from "../../client/node/clock.ts";
import { GrpcTransport } from "../../client/node/transport.ts";
import { clientTls } from "../../runtime/network/tls.ts";
import { json } from "../../runtime/http/server.ts";
import { leaderContext, outcomePage } from "./context.ts";
import type { ApiContext, Resource } from "./context.ts";
import { boolean, expected, fieldsOf, string } from "./input.ts";

/** Less than BR waits for an answer. */
const SEARCH_MS = 20_000;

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
      if (!keepsLarger && physical < leadership.oracle.allocator.physical) {
        return json("the specified ts is smaller than now", 403);
      }
      const mayExpire = boolean(fields["allow-early-expiry"] ?? false, "allow-early-expiry");
      const isAhead = catalog.bootstrapped && physical > leadership.oracle.allocator.physical;
      const loss = isAhead && !mayExpire ? await lossOf(api, physical) : undefined;
      if (loss !== undefined)
        return json(
          `${loss}. Wait that long, or pass --allow-early-expiry to rutile ctl reset-ts ("allow-early-expiry": true in this request)`,
          400,
        );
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

/** Asks the stores, as a client of the cluster. */
async function lossOf(
  { driver, members, tls }: ApiContext,
  toMs: number,
): Promise<string | undefined> {
  const endpoints = membersOf(driver.state)
    .flatMap(({ name }) => members.clientUrls(name))
    .map((url) => url.replace(/^https?:\/\//, ""));
  const [transport, clock] = [new GrpcTransport(tls && clientTls(tls)), new MonotonicClock()];
  const [stop, closed] = [new Ending(), new Ending()];
  const ports = { transport, clock, random: chance, log: undefined, closed };
  const connect = (space: KeySpace, keyspace: string | undefined): Cluster =>
    new Cluster(ports, endpoints, space, keyspace);
  void clock.sleep(SEARCH_MS, undefined).then(() => stop.abort());
  try {
    return await earlyExpiry({ connect, stop, timeoutMs: SEARCH_MS }, toMs);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return `values may expire too early, and the search for them did not end: ${error.message}`;
  } finally {
    closed.abort();
    transport.close();
    clock.close();
  }
}
