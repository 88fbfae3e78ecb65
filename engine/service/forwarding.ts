/**
 * Passes calls on to another node, once, and its replies back. Only members of the cluster are
 * dialled, because the call uses this node's certificate.
 */
import * as status from "../protocol/status.ts";
import type { ClientStream, Handler, RpcCall, StreamEvents } from "./rpc.ts";

/** In each direction. A forwarded call fails beyond it, and its client retries. */
const MAX_UNSENT_BYTES = 32 << 20;

export interface ForwardingPorts<Call> {
  /** The header in which a client names the target. */
  readonly header: string;
  isMember(target: string): boolean;
  /** Updates the list of members if it is old, and calls `done` in any case. */
  refresh(done: () => void): void;
  dial(call: Call, target: string, events: StreamEvents<unknown>): ClientStream<unknown>;
}

type Use = (stream: ClientStream<unknown>) => void;

interface Upstream {
  stream: ClientStream<unknown> | undefined;
  /** The call's events while the list of members is refreshed, in order. */
  readonly waiting: Use[];
}

/** `targetOf` gives `host:port`, or undefined if the call names no valid address. */
export function forwarding<Call extends RpcCall>(
  ports: ForwardingPorts<Call>,
  targetOf: (call: Call) => string | undefined,
): Handler<Call> {
  return {
    message(call, message) {
      call.context ??= open(ports, call, targetOf(call));
      withUpstream(call, (stream) => {
        if ((stream.unsentBytes ?? 0) >= MAX_UNSENT_BYTES)
          return call.abort(status.UNAVAILABLE, "the target reads forwarded requests too slowly");
        stream.send(message);
        if (!call.method.clientStreaming) stream.halfClose();
      });
    },
    halfClosed(call) {
      call.context ??= open(ports, call, targetOf(call));
      withUpstream(call, (stream) => stream.halfClose());
    },
    // The target answers what it has been asked, and then ends the stream.
    draining: (call) => withUpstream(call, (stream) => stream.halfClose()),
    cancelled: (call) => withUpstream(call, (stream) => stream.cancel()),
  };
}

function open<Call extends RpcCall>(
  ports: ForwardingPorts<Call>,
  call: Call,
  target: string | undefined,
): Upstream {
  const upstream: Upstream = { stream: undefined, waiting: [] };
  if (target === undefined) {
    call.end(status.INVALID_ARGUMENT, `${ports.header} must be host:port`);
    return upstream;
  }
  const dial = (): void => {
    if (call.ended || upstream.stream !== undefined) return;
    if (!ports.isMember(target)) {
      const cause = `${ports.header}: ${target} is not a known cluster member`;
      return call.end(status.PERMISSION_DENIED, cause);
    }
    upstream.stream = ports.dial(call, target, {
      message(response) {
        if (call.connection.outbox.unsentBytes < MAX_UNSENT_BYTES) call.send(response);
        else call.abort(status.UNAVAILABLE, "the client reads forwarded replies too slowly");
      },
      ended: ({ code, message }) => call.end(code, message),
    });
    for (const use of upstream.waiting.splice(0)) use(upstream.stream);
  };
  if (ports.isMember(target)) dial();
  ports.refresh(dial);
  return upstream;
}

function withUpstream(call: RpcCall, use: Use): void {
  const upstream = call.context as Upstream | undefined;
  if (upstream?.stream === undefined) upstream?.waiting.push(use);
  else use(upstream.stream);
}
