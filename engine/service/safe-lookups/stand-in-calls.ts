/**
 * Answers the calls that reach the stand-in. It refuses a call if the client then looks the route
 * up again. But Python never drops a store's address, and its raw scan never drops a route. Such
 * calls would fail until the program connects again, so the member forwards them to a store.
 */
import { allows } from "../../base/features.ts";
import { NO_TRAITS } from "../../protocol/clients.ts";
import type { Context, RawScanRequest } from "../../protocol/gen/kvrpcpb.ts";
import type { Peer } from "../../protocol/gen/metapb.ts";
import type { TikvCall } from "../../protocol/services.ts";
import * as status from "../../protocol/status.ts";
import { regionErrorReply } from "../../region/errors.ts";
import { type LookupCall, type LookupPorts, patienceMs, ROUTE_PROBE_AGE_MS } from "./ports.ts";
import { causeIn, errorOf, STAND_IN_ID, waitsFor } from "./stand-in.ts";

/** The client makes eleven attempts, so a program waits for about 12 s before it gets an error. */
const WAIT_MS = 1000;
const STALE_ADDRESS = "this store was out of reach when the client asked for it: connect again";

export function answerAsStandIn<Call extends LookupCall>(
  ports: LookupPorts<Call>,
  call: Call,
  method: TikvCall["method"],
  request: { readonly context?: Context | undefined },
): void {
  const { skipsKeysWithoutRoute, ignoresScanErrors } = call.traits ?? NO_TRAITS;
  if (!skipsKeysWithoutRoute)
    return call.end(status.UNIMPLEMENTED, `unknown method ${call.method.path}`);
  const peer = request.context?.peer;
  const meant = peer && ports.storeOf(peer.storeId);
  if (meant !== undefined && !ports.mayForward())
    return call.end(status.UNAVAILABLE, STALE_ADDRESS);
  if (meant !== undefined) return ports.forward(call, meant, request);
  const cause = causeIn(peer);
  const error = errorOf(cause);
  const fail = (): void => call.end(status.UNAVAILABLE, error.message);
  if (method === "RawScan" && ignoresScanErrors) {
    const scan = request as RawScanRequest;
    const isKnown = scan.context?.regionId !== STAND_IN_ID || allows(ports.level(), "whole_routes");
    if (cause === "otherCluster" || !isKnown || !ports.mayForward())
      return call.end(status.UNAVAILABLE, `${error.message}. Connect again to repeat the scan`);
    return forwardScan(ports, call, scan, ports.peersAt(scan.startKey), fail);
  }
  const { response } = regionErrorReply(method, error);
  if (!("regionError" in response)) return fail();
  if (!waitsFor(cause)) return call.reply(response);
  return void ports.timers.set(Math.min(WAIT_MS, patienceMs(call)), () => call.reply(response));
}

/** Any replica serves such a scan (`scans/guard.ts`), so the first that runs gets it. */
function forwardScan<Call extends LookupCall>(
  ports: LookupPorts<Call>,
  call: Call,
  scan: RawScanRequest,
  peers: readonly Peer[],
  fail: () => void,
): void {
  let [waiting, isSent] = [peers.length, false];
  if (waiting === 0) fail();
  for (const peer of peers) {
    const store = ports.storeOf(peer.storeId);
    const probed = (accepts: boolean): void => {
      waiting -= 1;
      if (isSent || call.ended) return;
      isSent = accepts;
      if (accepts) ports.forward(call, store!, { ...scan, context: { ...scan.context, peer } });
      else if (waiting === 0) fail();
    };
    if (store === undefined) probed(false);
    else ports.probe(store, ROUTE_PROBE_AGE_MS, probed);
  }
}
