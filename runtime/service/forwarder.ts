/**
 * Forwards calls for a node that their client cannot reach, as TiKV and PD do: the client names the
 * target in a header. Only members of the cluster are dialled, as the call uses this node's
 * certificate.
 */
import { createGrpcClient } from "../grpc/client.ts";
import type { ClientStream, GrpcClient, StreamEvents } from "../grpc/client.ts";
import { choosing } from "../grpc/server-call.ts";
import type { Handler, ServerCall } from "../grpc/server-call.ts";
import * as status from "../grpc/status.ts";
import { formatAddress, parseAddress } from "../network/address.ts";
import { clientTls } from "../network/tls.ts";
import type { NodeTls } from "../network/tls.ts";
import { CALLERS_HEADER, withCaller } from "../access/forwarded.ts";

export interface Forwarder {
  /** Forwards the calls that name a target, and gives the rest to `own`. */
  before(own: Handler): Handler;
  /** Forwards all calls to this member. */
  to(address: string): Handler;
  /** Cancels what is under way. */
  close(): void;
}

/** The allowed targets. */
export interface Members {
  /** With or without a scheme. */
  addresses(): readonly string[];
  /** Updates a cached list if it is old. Never rejects. */
  refresh?(): Promise<void>;
}

/** Undefined if the call was refused. Callbacks run in order, so messages keep theirs. */
type Upstream = Promise<ClientStream<unknown> | undefined>;

/** In each direction. A forwarded call fails beyond it, and its client retries. */
const MAX_UNSENT_BYTES = 32 << 20;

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

  const open = async (call: ServerCall, address: string | undefined): Upstream => {
    const target = normalized(address ?? call.headers[header] ?? "");
    if (target === undefined) {
      call.end(status.INVALID_ARGUMENT, `${header} must be host:port`);
      return undefined;
    }
    const refreshed = members.refresh?.();
    if (!isMember(target)) await refreshed;
    if (!isMember(target)) {
      call.end(status.PERMISSION_DENIED, `${header}: ${target} is not a known cluster member`);
    }
    if (call.ended) return undefined;
    const client = clients.get(target) ?? createGrpcClient(target, tls && clientTls(tls));
    clients.set(target, client);
    const metadata = withCaller(call.headers[CALLERS_HEADER], call.connection.client?.name);
    const events: StreamEvents<unknown> = {
      message(response) {
        if (call.connection.outbox.unsentBytes < MAX_UNSENT_BYTES) call.send(response);
        else call.abort(status.UNAVAILABLE, "the client reads forwarded replies too slowly");
      },
      ended: ({ code, message }) => call.end(code, message),
    };
    return client.stream(call.method, events, { metadata });
  };

  const to = (address?: string): Required<Handler> => ({
    message(call, message) {
      call.context ??= open(call, address);
      withUpstream(call, (stream) => {
        if ((stream.unsentBytes ?? 0) >= MAX_UNSENT_BYTES) {
          return call.abort(status.UNAVAILABLE, "the target reads forwarded requests too slowly");
        }
        stream.send(message);
        if (!call.method.clientStreaming) stream.halfClose();
      });
    },
    halfClosed(call) {
      call.context ??= open(call, address);
      withUpstream(call, (stream) => stream.halfClose());
    },
    // The target answers what it has been asked, and then ends the stream.
    draining: (call) => withUpstream(call, (stream) => stream.halfClose()),
    cancelled: (call) => withUpstream(call, (stream) => stream.cancel()),
  });
  const forwarding = to();

  return {
    to,
    before: (own) => choosing(({ headers }) => ((headers[header] ?? "") === "" ? own : forwarding)),
    close() {
      for (const client of clients.values()) client.close();
    },
  };
}

function withUpstream(call: ServerCall, use: (stream: ClientStream<unknown>) => void): void {
  void (call.context as Upstream | undefined)?.then((stream) => stream && use(stream));
}

function normalized(text: string): string | undefined {
  const address = parseAddress(text);
  return address && formatAddress(address);
}
