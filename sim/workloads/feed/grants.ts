/** A transport whose calls are checked as those of a user with read grants on some prefixes. */
import { authorize } from "../../../engine/access/authorize.ts";
import { rightsOf } from "../../../engine/access/rights.ts";
import { refusalReply, statusOf } from "../../../engine/access/verdict.ts";
import { Key } from "../../../engine/base/bytes.ts";
import type { CallFailure, FeedStream, Transport } from "../../../client/core/ports.ts";
import { AccessPolicy, Grant, Role, User } from "../../../engine/protocol/gen/accesspb.ts";
import { CHANGE_DATA_SERVICE, PD_METHODS } from "../../../engine/protocol/services.ts";
import { TIKV_SERVICE } from "../../../engine/protocol/services.ts";

const NAME = "watcher";

/** The policy never changes, so the check is made on the client's side of the network. */
export function withGrants(
  transport: Transport,
  prefixes: readonly string[],
  keyspaceId?: number,
): Transport {
  const keyspace = keyspaceId === undefined ? {} : { hasKeyspace: true, keyspaceId };
  const grants = prefixes.map((prefix) => Grant.make({ ...keyspace, prefix: Key(prefix) }));
  const policy = AccessPolicy.make({
    users: [User.make({ name: NAME, roles: [NAME] })],
    roles: [Role.make({ name: NAME, grants })],
  });
  const rights = rightsOf({ nodes: [], admins: [] }, policy, NAME);
  const checked = (stream: FeedStream): FeedStream => {
    let denial: Pick<CallFailure, "code" | "message"> | undefined;
    return {
      send(request) {
        if (denial !== undefined) return;
        const verdict = authorize(rights, CHANGE_DATA_SERVICE.methods.EventFeedV2.path, request);
        if (verdict.type === "allowed") return stream.send(request);
        denial = statusOf(verdict);
        stream.cancel();
      },
      receive: () => stream.receive().then((got) => (got.ok ? got : { ...got, ...denial })),
      cancel: () => stream.cancel(),
    };
  };
  return {
    ...transport,
    tikv(address, call, options) {
      const verdict = authorize(rights, TIKV_SERVICE.methods[call.method].path, call.request);
      if (verdict.type === "allowed")
        return transport.tikv(
          address,
          { ...call, request: verdict.request } as typeof call,
          options,
        );
      const reply = refusalReply(call.method, verdict);
      return Promise.resolve(
        reply ? { ok: true, reply } : { ok: false, reason: "refused", ...statusOf(verdict) },
      );
    },
    pd(endpoint, call, options) {
      const verdict = authorize(rights, PD_METHODS[call.method].path, call.request);
      return verdict.type === "allowed"
        ? transport.pd(endpoint, { ...call, request: verdict.request } as typeof call, options)
        : Promise.resolve({ ok: false, reason: "refused", ...statusOf(verdict) });
    },
    reconnect: transport.reconnect,
    feed: (address) => checked(transport.feed!(address)),
  };
}
