/** Calls PD's HTTP API for a command, and explains why a connection failed. */
import { fetchText } from "../../runtime/http/client.ts";
import { describeExpiry, expiryOf, hasExpired } from "../../runtime/network/certificate-expiry.ts";
import { MISDIRECTED } from "../../runtime/network/wrong-port.ts";
import type { Connection } from "./connection.ts";
import { CommandError, EXIT } from "./failure.ts";

export interface PdRequest {
  readonly method?: string;
  /** Sent as JSON. */
  readonly body?: unknown;
  readonly signal?: AbortSignal;
}

export class HttpFailure extends CommandError {
  readonly httpStatus: number;

  constructor(httpStatus: number, message: string) {
    super(httpStatus === 503 ? EXIT.unavailable : EXIT.refused, message);
    this.httpStatus = httpStatus;
  }
}

const MAX_REPLY_BYTES = 64 << 20;

/**
 * Asks all endpoints once, in parallel, and moves the first that knows a leader to the front (or
 * else any that replies). Fails without retries, with the cause for each endpoint.
 */
export async function reachCluster(connection: Connection): Promise<Connection> {
  const done = new AbortController();
  let withoutLeader: string | undefined;
  const probe = async (endpoint: string): Promise<string> => {
    const reply = await pdRequest<{ members?: unknown; leader?: unknown } | null>(
      { ...connection, endpoints: [endpoint] },
      "/pd/api/v1/members",
      { signal: done.signal },
    ).catch((error: unknown) => {
      if (error instanceof HttpFailure && error.httpStatus === MISDIRECTED)
        throw new Error(`${endpoint} is not a placement member: ${error.message}`);
      if (error instanceof CommandError && error.status === EXIT.refused) return undefined;
      throw error;
    });
    if (!Array.isArray(reply?.members))
      throw new Error(
        `${endpoint} is not a placement member, or not its client port (2379 by default)`,
      );
    if (reply.leader instanceof Object) return endpoint;
    withoutLeader = endpoint;
    throw new Error(`${endpoint} knows no leader`);
  };
  const first = await Promise.any(connection.endpoints.map(probe)).catch((error: unknown) => {
    if (withoutLeader !== undefined) return withoutLeader;
    const causes = (error as AggregateError).errors.map((cause: Error) => cause.message);
    if (connection.variable !== undefined)
      causes.push(`the address is from ${connection.variable}`);
    throw new CommandError(EXIT.unavailable, causes.join("; "));
  });
  done.abort();
  return { ...connection, endpoints: [...new Set([first, ...connection.endpoints])] };
}

/**
 * The JSON reply of the first endpoint, with integers above 2^53 as decimal strings. Throws a
 * `CommandError` unless the status is 200.
 */
export async function pdRequest<T>(
  connection: Connection,
  path: string,
  request: PdRequest = {},
): Promise<T> {
  const [endpoint = ""] = connection.endpoints;
  const { status, text } = await exchange(connection, path, request);
  const value = parseExact(text);
  if (status === 200 && value !== undefined) return value as T;
  const unexpected = `unexpected reply from ${endpoint} to ${path}: HTTP ${status}`;
  throw new HttpFailure(
    status,
    typeof value === "string" ? value : `${unexpected} ${text.slice(0, 100).trim()}`,
  );
}

/** The reply of the first endpoint, whatever its status. */
export function exchange(
  connection: Connection,
  path: string,
  { method = "GET", body, signal }: PdRequest = {},
): Promise<{ readonly status: number; readonly text: string }> {
  const { endpoints, options, timeoutMs } = connection;
  const [endpoint = ""] = endpoints;
  const { tls } = options;
  return fetchText(`${tls === undefined ? "http" : "https"}://${endpoint}`, {
    method,
    path,
    body: body === undefined ? undefined : JSON.stringify(body),
    tls,
    signal,
    timeoutMs,
    maxBytes: MAX_REPLY_BYTES,
  }).catch((error: unknown) => {
    const cause = explain(error as NodeJS.ErrnoException, connection);
    throw new CommandError(EXIT.unavailable, `cannot reach ${endpoint}: ${cause}`);
  });
}

function parseExact(text: string): unknown {
  const quoted = text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g, (token) =>
    /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${token}"` : token,
  );
  try {
    return JSON.parse(quoted);
  } catch {
    return undefined;
  }
}

function explain({ code = "", message }: NodeJS.ErrnoException, { options }: Connection): string {
  const { tls } = options;
  if (code === "ECONNREFUSED") return "connection refused (is the cluster running? see --pd)";
  if (code === "ENOTFOUND" || code === "EAI_AGAIN") return "the host name does not resolve";
  const own = tls && expiryOf(tls);
  const expired = hasExpired(own, Date.now()) ? describeExpiry(own, Date.now()) : undefined;
  if (code === "CERT_HAS_EXPIRED")
    return `its certificate or authority has expired${expired === undefined ? "" : `, and this client's too: ${expired}`}`;
  const isClosed = /^(ECONNRESET|EPIPE|EPROTO|HPE_|ERR_SSL_)/.test(code);
  if (!isClosed) {
    if (!/CERT|SIGNATURE/.test(code)) return message || code;
    const hint = code.includes("ALTNAME") ? "--pd" : "--cacert";
    return `its certificate is not accepted: ${message} (check ${hint})`;
  }
  if (tls === undefined) {
    return "connection closed: it requires TLS (--cacert, --cert, --key) or is not a placement member";
  }
  if (/before secure TLS|wrong version|packet length/.test(message)) {
    return "the TLS handshake failed: the port may not use TLS";
  }
  if (expired !== undefined) return `connection closed: ${expired} (check --cert)`;
  return tls.cert === undefined
    ? "it requires a client certificate (--cert, --key)"
    : "connection closed: it rejects the client certificate or is not a placement member";
}
