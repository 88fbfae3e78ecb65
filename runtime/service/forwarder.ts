/**
 * Forwards calls for a node that their client cannot reach, as TiKV and PD do: the client names the
 * target in a header. This module has the connections for `engine/service/forwarding.ts`.
 */
import { forwarding, type ForwardingPorts } from "../../engine/service/forwarding.ts";
import { createGrpcClient } from "../grpc/client.ts";
import type { GrpcClient } from "../grpc/client.ts";
import { choosing } from "../grpc/server-call.ts";
import type { Handler, ServerCall } from "../grpc/server-call.ts";
import { formatAddress, parseAddress } from "../network/address.ts";
import { clientTls } from "../network/tls.ts";
import type { NodeTls } from "../network/tls.ts";
import { CALLERS_HEADER, withCaller } from "./callers-header.ts";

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
}

export function createForwarder(
  header: string,
  tls: NodeTls | undefined,
  members: Members,
): Forwarder {
  const clients = new Map<string, GrpcClient>();
  let listed: readonly string[] = [];
  let allowed = new Set<string | undefined>();

  const isMember = (target: string): boolean => {
    const addresses = members.addresses();
    if (addresses !== listed) {
      listed = addresses;
      allowed = new Set(addresses.map(normalized));
      for (const [address, client] of clients) {
        if (!allowed.has(address) && clients.delete(address)) client.close();
      }
    }
    return allowed.has(target);
  };

  const ports: ForwardingPorts<ServerCall> = {
    header,
    isMember,
    refresh: (done) => (members.refresh === undefined ? done() : void members.refresh().then(done)),
    dial(call, target, events) {
      const client = clients.get(target) ?? createGrpcClient(target, tls && clientTls(tls));
      clients.set(target, client);
      const metadata = withCaller(call.headers[CALLERS_HEADER], call.connection.client?.name);
      return client.stream(call.method, events, { metadata });
    },
  };
  const named = forwarding(ports, ({ headers }) => normalized(headers[header] ?? ""));

  return {
    to: (address) => forwarding(ports, () => normalized(address)),
    before: (own) => choosing(({ headers }) => ((headers[header] ?? "") === "" ? own : named)),
    close() {
      for (const client of clients.values()) client.close();
    },
  };
}

function normalized(text: string): string | undefined {
  const address = parseAddress(text);
  return address && formatAddress(address);
}
