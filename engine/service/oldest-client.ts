/**
 * Refuses Rutile's clients and commands before release 0.13.0, so that no other code must allow for
 * them. The refusal waits for a feature level. Until then a cluster can be rolled back, and nodes
 * of 0.11.0 and 0.12.0 may run in it, whose calls have the same header as those clients.
 */
import { allows, type FeatureLevel } from "../base/features.ts";
import { PD_SERVICE } from "../protocol/services.ts";
import { PERMISSION_DENIED } from "../protocol/status.ts";
import type { Handler, RpcCall } from "./rpc.ts";

/**
 * The whole `user-agent` of releases up to 0.12.0. Every other client of TiKV names its library.
 */
const OLD_AGENT = "rutile";
/**
 * An old client repeats a failed search for PD's leader until its timeout, so that call is served.
 * It gives up any other call at once if the status is `PERMISSION_DENIED`.
 */
const SEARCH_PATH = PD_SERVICE.methods.GetMembers.path;

export const CLIENT_TOO_OLD =
  "this program uses Rutile 0.12.0 or earlier, and the database needs 0.13.0 or later: upgrade the program's package rutile";

/** Checks every message, so a stream that is open when the level rises ends at its next request. */
export const refusingOldClients = <Call extends RpcCall>(
  level: () => FeatureLevel,
  handler: Handler<Call>,
): Handler<Call> => ({
  message(call, message) {
    const isOld = call.agent === OLD_AGENT && call.method.path !== SEARCH_PATH;
    if (isOld && allows(level(), "oldest_client")) call.abort(PERMISSION_DENIED, CLIENT_TOO_OLD);
    else handler.message(call, message);
  },
  halfClosed: (call) => handler.halfClosed?.(call),
  draining: (call) => handler.draining?.(call),
  cancelled: (call) => handler.cancelled?.(call),
});
