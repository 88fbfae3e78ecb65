/**
 * The gRPC server: runs HTTP/2 sessions on accepted sockets, and routes each stream to the handler
 * of its method. A malformed request fails only its own call.
 */
import type { Socket } from "node:net";
import { MAX_REQUEST_FIELDS } from "../../engine/protocol/reader.ts";
import { encodeHeaders } from "../http2/hpack.ts";
import { ServerSession } from "../http2/session.ts";
import type { ServerStream } from "../http2/stream.ts";
import { every } from "../periodic.ts";
import { ENCODINGS } from "./compression.ts";
import type { Method, Service } from "./method.ts";
import { FrameWriter } from "./frame-writer.ts";
import { BASE_WINDOW_BYTES, RequestMemory, TICK_MS } from "./request-memory.ts";
import { endOf, ServerCall } from "./server-call.ts";
import type { Handler, Route } from "./server-call.ts";
import * as status from "./status.ts";
import { Deadlines } from "./deadlines.ts";
import { parseTimeout } from "./timeout.ts";

export interface ServedService {
  readonly service: Service;
  readonly handler: Handler;
}

export interface GrpcServerOptions {
  readonly services: readonly ServedService[];
  /** A request message longer than this many bytes is refused with RESOURCE_EXHAUSTED. */
  readonly maxMessageBytes: number;
  /** The budget for unsent replies, over all connections. */
  readonly maxUnsentBytes?: number;
  /** The budget for requests, over all connections. */
  readonly requestMemory?: RequestMemory;
  readonly busyReply?: Route["busyReply"];
  /** Called for each connection that the server closes because of its client. */
  readonly rejected?: (reason: string, remote: string) => void;
  /** Called for every call that has ended, with its status and duration. */
  readonly observe?: (method: Method, code: number, milliseconds: number) => void;
}

export interface GrpcServer {
  /** Speaks HTTP/2 on `socket`, whose bytes must not have been consumed. */
  accept(socket: Socket): void;
  /**
   * Refuses new calls, waits up to `withinMs` for running calls to end and for clients to
   * disconnect, then closes the remaining connections.
   */
  close(withinMs: number): Promise<void>;
  /** Connections and calls at this moment. */
  load(): { readonly sessions: number; readonly calls: number };
  /** Bytes held for clients at this moment. */
  memory(): { readonly "unsent-replies": number; readonly requests: number };
}

/** The budget counts the windows of streams, so that of a connection only has to be ample. */
const SESSION_WINDOW_BYTES = 16 << 20;
const MAX_STREAMS = 10_240;
const MAX_HEADER_BYTES = 64 << 10;
const MIB = 1 << 20;
/** A message may have one field for this many bytes of the message limit. */
const BYTES_PER_FIELD = 32;

/** The limits of a store's server, as shares of its `memory-usage-limit`. */
export function limitsFor(memoryBytes: number): {
  maxMessageBytes: number;
  maxUnsentBytes: number;
} {
  const maxMessageBytes = Math.min(512 * MIB, Math.max(64 * MIB, Math.floor(memoryBytes / 4)));
  return { maxMessageBytes, maxUnsentBytes: maxMessageBytes / 4 };
}

export function createGrpcServer(options: GrpcServerOptions): GrpcServer {
  const sessions = new Set<ServerSession>();
  /** Streaming calls, which are notified when the server closes. */
  const streams = new Set<ServerCall>();
  let calls = 0;
  let deserted: (() => void) | undefined;
  const ended = (call: ServerCall, code: number): void => {
    calls -= 1;
    if (isStream(call.method)) streams.delete(call);
    options.observe?.(call.method, code, performance.now() - call.startedAt);
  };
  const budget = { limitBytes: options.maxUnsentBytes ?? 64 * MIB, usedBytes: 0 };
  const memory = options.requestMemory ?? new RequestMemory(2 * options.maxMessageBytes + 64 * MIB);
  const routes = routesOf(options, memory, ended);
  const deadlines = new Deadlines();
  const stopTicks = every(1000, () => {
    for (const session of sessions) session.tick();
  });
  const stopGrants = every(TICK_MS, () => memory.tick());
  const opened = (stream: ServerStream): void => {
    const call = openCall(routes, stream, deadlines);
    if (call === undefined) return;
    calls += 1;
    if (isStream(call.method)) streams.add(call);
    stream.listener = call;
  };

  return {
    accept(socket) {
      const session = new ServerSession(socket, {
        opened,
        budget,
        closed(cause) {
          if (cause !== undefined)
            options.rejected?.(cause, `${socket.remoteAddress}:${socket.remotePort}`);
          sessions.delete(session);
          if (sessions.size === 0) deserted?.();
        },
        streamWindowBytes: BASE_WINDOW_BYTES,
        sessionWindowBytes: SESSION_WINDOW_BYTES,
        maxStreams: MAX_STREAMS,
        maxHeaderBytes: MAX_HEADER_BYTES,
      });
      sessions.add(session);
    },
    load: () => ({ sessions: sessions.size, calls }),
    memory: () => ({
      "unsent-replies": budget.usedBytes,
      requests: memory.usedBytes,
    }),
    async close(withinMs) {
      stopTicks();
      for (const session of sessions) session.drain();
      for (const call of streams) call.drain();
      if (sessions.size > 0) {
        await new Promise<void>((resolve) => {
          const timer = setTimeout(resolve, withinMs);
          deserted = () => {
            clearTimeout(timer);
            resolve();
          };
        });
      }
      stopGrants();
      for (const session of sessions) session.destroy();
    },
  };
}

const isStream = ({ clientStreaming, serverStreaming }: Method): boolean =>
  clientStreaming || serverStreaming;

function routesOf(
  options: GrpcServerOptions,
  memory: RequestMemory,
  ended: Route["ended"],
): ReadonlyMap<string, Route> {
  const routes = new Map<string, Route>();
  const frames = new FrameWriter();
  const maxMessageFields = Math.min(
    MAX_REQUEST_FIELDS,
    Math.ceil(options.maxMessageBytes / BYTES_PER_FIELD),
  );
  for (const { service, handler } of options.services) {
    for (const method of Object.values(service.methods)) {
      routes.set(method.path, {
        method,
        handler,
        maxMessageBytes: options.maxMessageBytes,
        maxMessageFields,
        frames,
        memory,
        busyReply: options.busyReply,
        ended,
      });
    }
  }
  return routes;
}

/** The call of a new stream, or undefined if the stream was refused here. */
function openCall(
  routes: ReadonlyMap<string, Route>,
  stream: ServerStream,
  deadlines: Deadlines,
): ServerCall | undefined {
  const { headers } = stream;
  if (headers[":method"] !== "POST") return refuseHttp(stream, 405);
  const type = headers["content-type"];
  if (type === undefined || !isGrpc(type)) return refuseHttp(stream, 415);
  const path = headers[":path"] ?? "";
  const route = routes.get(path);
  if (route === undefined) {
    return refuse(stream, status.UNIMPLEMENTED, `unknown method ${path}`);
  }
  const encoding = headers["grpc-encoding"];
  if (encoding !== undefined && !ENCODINGS.includes(encoding)) {
    return refuse(
      stream,
      status.UNIMPLEMENTED,
      `message encoding ${encoding} is not supported; supported: ${ENCODINGS.join(", ")}`,
    );
  }
  const timeout = headers["grpc-timeout"];
  const timeoutMs = timeout === undefined ? Infinity : parseTimeout(timeout);
  if (timeoutMs === undefined) {
    return refuse(stream, status.INTERNAL, `malformed grpc-timeout ${timeout}`);
  }
  const call = new ServerCall(route, stream, timeoutMs);
  deadlines.add(call);
  return call;
}

const isGrpc = (type: string): boolean =>
  type === "application/grpc" || /^application\/grpc(\+proto)?($|;)/.test(type);

/** Answers when the request is complete: plain HTTP clients take an earlier reset for a failure. */
function refuseHttp(stream: ServerStream, httpStatus: number): undefined {
  const head = encodeHeaders({ ":status": String(httpStatus), "content-type": "text/plain" });
  stream.listener = {
    receive: () => undefined,
    receiveClose: () => undefined,
    receiveEnd() {
      if (stream.headers[":method"] === "HEAD") return stream.end(head);
      stream.respond(head);
      stream.write(Buffer.from("only gRPC is served over HTTP/2; use HTTP/1.1\n"));
      stream.end(endOf(status.INTERNAL, "not a gRPC request", true));
    },
  };
}

function refuse(stream: ServerStream, code: number, message: string): undefined {
  stream.end(endOf(code, message, false));
}
