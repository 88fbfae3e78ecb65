/**
 * Forwards calls for a node that their client cannot reach, as TiKV and PD do: the client names the
 * target in a header. This module has the connections for `engine/service/forwarding.ts`.
 */
import { forwarding, type ForwardingPorts } from "../../engine/service/forwarding.ts";
import { createGrpcClient } from "../../runtime/grpc/client.ts";
import { ConnectionCache } from "../../runtime/grpc/connection-cache.ts";
import { UNAVAILABLE, UNIMPLEMENTED } from "../../runtime/grpc/status.ts";
import { choosing } from "../../runtime/grpc/server-call.ts";
import type { Handler, ServerCall } from "../../runtime/grpc/server-call.ts";
import { formatAddress, parseAddress } from "../../runtime/network/address.ts";
import { clientTls } from "../../runtime/network/tls.ts";
import type { NodeTls } from "../../runtime/network/tls.ts";
import { CALLERS_HEADER, withCaller } from "./callers-header.ts";
import { isFromOtherStore, mayBeWrongNode } from "../../client/core/calls/wrong-node.ts";
import type { BatchCommandsResponse } from "../../engine/protocol/gen/tikvpb.ts";

export interface Forwarder {
  /** Forwards the calls that name a target, and gives the rest to `own`. */
  before(own: Handler): Handler;
  /** Forwards all calls to this member. */
  to(address: string): Handler;
  /** Cancels the calls in progress. */
  close(): void;
}

/** The allowed targets. */
export interface Members {
  /** An address may have a scheme. */
  addresses(): readonly string[];
  /** Updates a cached list if it is old. Never rejects. */
  refresh?(): Promise<void>;
  /** For the calls of etcd, in which only the response names a cluster. */
  cluster?(): bigint | undefined;
}

/** If the leader's name leads to a follower, that would forward a call to itself without end. */
const HOPS_HEADER = "rutile-hops";
const MAX_HOPS = 3;
const LOOPED: Handler = {
  message: (call) => call.end(UNAVAILABLE, "not leader: the leader's address leads to a follower"),
  halfClosed: (call) => call.end(),
};

const hopsOf = ({ headers }: ServerCall): number => Number(headers[HOPS_HEADER] ?? 0);

type Response = Partial<BatchCommandsResponse> & { header?: { clusterId?: bigint } };

function isFromWrongNode(response: Response, cluster: bigint | undefined): boolean {
  const named = response.header?.clusterId ?? 0n;
  if (named !== 0n) return cluster !== undefined && named !== cluster;
  const { responses = [] } = response;
  return (
    isFromOtherStore(response) || responses.some(({ cmd }) => isFromOtherStore(cmd?.value ?? {}))
  );
}

export function createForwarder(
  header: string,
  tls: NodeTls | undefined,
  members: Members,
): Forwarder {
  const clients = new ConnectionCache((target) => createGrpcClient(target, tls && clientTls(tls)));
  let listed: readonly string[] = [];
  let allowed = new Set<string | undefined>();

  const isMember = (target: string): boolean => {
    const addresses = members.addresses();
    if (addresses !== listed) {
      listed = addresses;
      allowed = new Set(addresses.map(normalized));
      clients.retain((address) => allowed.has(address));
    }
    return allowed.has(target);
  };

  const ports: ForwardingPorts<ServerCall> = {
    header,
    isMember,
    refresh: (done) => (members.refresh === undefined ? done() : void members.refresh().then(done)),
    dial(call, target, events) {
      const { connection, release } = clients.acquire(target);
      const metadata = {
        ...withCaller(call.headers[CALLERS_HEADER], call.connection.client?.name),
        ...(call.traits && identityOf(call.headers)),
        [HOPS_HEADER]: String(hopsOf(call) + 1),
      };
      const checked: typeof events = {
        message(response) {
          events.message(response);
          if (!isFromWrongNode(response as Response, members.cluster?.())) return;
          clients.reconnect(target);
          // The target answers what it has been asked, and the client then opens a new stream.
          stream.halfClose();
        },
        ended(end) {
          if (end.code === UNIMPLEMENTED || mayBeWrongNode(end.message)) clients.reconnect(target);
          events.ended(end);
          release();
        },
      };
      const stream = connection.stream(call.method, checked, { metadata });
      return stream;
    },
  };
  const named = forwarding(ports, ({ headers }) => normalized(headers[header] ?? ""));

  return {
    to(address) {
      const next = forwarding(ports, () => normalized(address));
      return choosing((call) => (hopsOf(call) < MAX_HOPS ? next : LOOPED));
    },
    before: (own) => choosing(({ headers }) => ((headers[header] ?? "") === "" ? own : named)),
    close: () => clients.close(),
  };
}

/** The headers by which the target recognises the client. */
const identityOf = (headers: ServerCall["headers"]): Record<string, string> =>
  Object.fromEntries(
    Object.entries(headers).filter(
      ([name]) => name === "user-agent" || name === "grpc-accept-encoding",
    ),
  );

function normalized(text: string): string | undefined {
  const address = parseAddress(text);
  return address && formatAddress(address);
}
