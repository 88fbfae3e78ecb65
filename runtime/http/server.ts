/** A small HTTP/1.1 server with a route table. Requests are bounded in size and in time. */
import { randomUUID } from "node:crypto";
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import { http } from "../builtins.ts";
import { foreignSiteProblem } from "./foreign-sites.ts";
import { createRouter } from "./router.ts";
import type { Router } from "./router.ts";
import { type Client, clientOf } from "../network/tls.ts";

export interface Page {
  readonly status: number;
  readonly type: string;
  readonly body: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** The value of a JSON body, before serialization. */
  readonly value?: unknown;
  /** Replaces `body`, and is consumed only as fast as the client reads. */
  readonly chunks?: AsyncIterable<string | Uint8Array>;
}

export interface HttpRequest {
  readonly method: string;
  /** Path and query, as they were sent. */
  readonly target: string;
  readonly headers: IncomingHttpHeaders;
  /** The path segments that matched the route's `*`, percent-decoded. */
  readonly names: readonly string[];
  readonly body: string;
  /** Undefined without TLS. */
  readonly client?: Client | undefined;
}

/** `name` is the first of `request.names`, or empty. May throw an `HttpError`. */
export type Answer = (
  name: string,
  query: URLSearchParams,
  request: HttpRequest,
) => Page | Promise<Page>;

/**
 * By path, in which `*` is any one segment. A method other than GET comes first: `DELETE /store/*`.
 */
export type Routes = ReadonlyMap<string, Answer>;

export interface HttpServer {
  /** Serves HTTP/1.1 on an accepted socket. */
  accept(socket: Socket): void;
  /** Answers a GET without a socket, for the supervisor. */
  get(target: string): Promise<Page>;
  /** Ends all connections. */
  close(): void;
}

/** Ends a request with `status` and the message as a JSON string, which is PD's error format. */
export class HttpError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export const JSON_TYPE = "application/json; charset=utf-8";
/** The base URL for parsing a request's path. Its host is irrelevant. */
const BASE = "http://node";
const MAX_BODY_BYTES = 4 << 20;
/** For headers and body. Node enforces its own limits only on a server that listens itself. */
const REQUEST_TIMEOUT_MS = 10_000;
const INACTIVITY_TIMEOUT_MS = 90_000;
const TIMED_OUT = "HTTP/1.1 408 Request Timeout\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";
/** Marks bigints in the output of `JSON.stringify`. Random, so that no user's text matches it. */
const BIGINT = randomUUID();
const MARKED_BIGINT = new RegExp(`"${BIGINT}(-?\\d+)"`, "g");

/** JSON in which a bigint is a number with all its digits. */
export function stringify(value: unknown, indent = 0): string {
  const mark = (_: string, item: unknown): unknown =>
    typeof item === "bigint" ? `${BIGINT}${item}` : item;
  return JSON.stringify(value ?? null, mark, indent).replace(MARKED_BIGINT, "$1");
}

export const json = (value: unknown, status = 200): Page => ({
  status,
  type: JSON_TYPE,
  value,
  body: `${stringify(value)}\n`,
});

export const text = (body: string, status = 200): Page => ({
  status,
  type: "text/plain; charset=utf-8",
  body,
});

export interface HttpOptions {
  /** The host names that the server advertises. */
  readonly ownNames?: readonly string[];
  readonly requestTimeoutMs?: number;
}

export function createHttpServer(
  routes: Routes,
  { ownNames, requestTimeoutMs = REQUEST_TIMEOUT_MS }: HttpOptions = {},
): HttpServer {
  const router = createRouter(routes);
  const connections = new Map<Socket, { answering: number; readonly timer: NodeJS.Timeout }>();
  const serve = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const connection = connections.get(request.socket);
    const body = await readBody(request);
    if (connection === undefined) return;
    connection.answering += 1;
    response.once("close", () => {
      connection.answering -= 1;
      connection.timer.refresh();
    });
    const problem = foreignSiteProblem(request, ownNames);
    if (problem !== undefined) return send(response, text(`${problem}\n`, 403));
    return send(response, await answer(router, request, body).catch(errorPage));
  };
  const server = http().createServer((request, response) => {
    serve(request, response).catch(() => response.destroy());
  });
  server.timeout = INACTIVITY_TIMEOUT_MS;
  return {
    accept(socket) {
      const timer = setTimeout(() => {
        if (connections.get(socket)?.answering !== 0) return;
        if (socket.writable) socket.write(TIMED_OUT);
        socket.destroy();
      }, requestTimeoutMs).unref();
      connections.set(socket, { answering: 0, timer });
      socket.once("close", () => {
        clearTimeout(timer);
        connections.delete(socket);
      });
      server.emit("connection", socket);
    },
    get: (url) => answer(router, { url, headers: {} }, "").catch(errorPage),
    close() {
      for (const socket of connections.keys()) socket.destroy();
    },
  };
}

/** Undefined if the body is too large. The excess is discarded, so that the client sees a 413. */
async function readBody(request: AsyncIterable<Buffer>): Promise<string | undefined> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request) {
    bytes += chunk.length;
    if (bytes <= MAX_BODY_BYTES) chunks.push(chunk);
  }
  return bytes > MAX_BODY_BYTES ? undefined : Buffer.concat(chunks).toString("utf8");
}

async function answer(
  router: Router<Answer>,
  {
    method = "GET",
    url: target = "/",
    headers,
    socket,
  }: Pick<IncomingMessage, "method" | "url" | "headers"> & { readonly socket?: Socket },
  body: string | undefined,
): Promise<Page> {
  if (!URL.canParse(target, BASE)) return text("bad request\n", 400);
  if (body === undefined) return text(`request body exceeds ${MAX_BODY_BYTES} bytes\n`, 413);
  const { pathname, searchParams } = new URL(target, BASE);
  const isRead = method === "GET" || method === "HEAD";
  const found = router(isRead ? pathname : `${method} ${pathname}`);
  if (found === undefined) {
    return isRead ? text("not found\n", 404) : text("method not allowed\n", 405);
  }
  const { route, names } = found;
  const client = socket && clientOf(socket);
  return route(names[0] ?? "", searchParams, { method, target, headers, names, body, client });
}

const errorPage = (error: unknown): Page =>
  error instanceof HttpError ? json(error.message, error.status) : text(`${String(error)}\n`, 500);

async function send(response: ServerResponse, page: Page): Promise<void> {
  const { status, type, body, chunks, headers = {} } = page;
  for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
  if (chunks === undefined) {
    response.writeHead(status, { "content-type": type, "content-length": Buffer.byteLength(body) });
    response.end(body);
  } else {
    response.writeHead(status, { "content-type": type });
    await pipeline(chunks, response);
  }
}
