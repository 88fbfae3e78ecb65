/**
 * One listening port for three protocols, told apart by a connection's first bytes: HTTP/2 (gRPC),
 * HTTP/1.1, and the transport between nodes. If the node has certificates, clients must use TLS
 * with a client certificate, and the first bytes are read after the handshake.
 */
import { createServer } from "node:net";
import type { AddressInfo, Server, Socket } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import { formatAddress } from "./address.ts";
import type { Address } from "./address.ts";
import { ConnectionLimit } from "./connection-limit.ts";
import type { Protocol } from "./connection-limit.ts";
import { clientTls, identify, KEEPALIVE_MS, unwelcome } from "./tls.ts";
import type { NodeTls } from "./tls.ts";
import { refuseAtWrongPort } from "./wrong-port.ts";

/** The handler of each protocol. The inspected bytes are put back into the socket first. */
export interface Protocols {
  readonly http2?: (socket: Socket) => void;
  readonly http1?: (socket: Socket) => void;
  readonly peer?: (socket: Socket) => void;
  /** Called with the reason when a connection matches no protocol and is closed. */
  readonly rejected?: (reason: string, remote: string) => void;
}

export interface Listener {
  /** The bound address, with the actual port. */
  readonly address: Address;
  /** Stops accepting connections. Open ones are not closed. */
  stop(): void;
}

export type Listening =
  | { readonly ok: true; readonly listener: Listener }
  /** `detail` is an error message that names the address. */
  | { readonly ok: false; readonly detail: string };

/** The first bytes of the transport between nodes. No HTTP method begins like this. */
export const PEER_MAGIC = "RUTILE";
const HTTP2_PREFACE = "PRI * HTTP/2.0";
const LISTEN_FAILURES: Readonly<Record<string, string>> = {
  EADDRINUSE: "the port is in use",
  EACCES: "permission denied",
  EADDRNOTAVAIL: "the address does not belong to this host",
  ENOTFOUND: "the host is not known",
};
/** Enough to tell the three apart; the shortest HTTP/1.1 request is far longer. */
const DECIDING_BYTES = 3;
/** A connection that sends nothing for this long is closed. */
const SILENCE_MS = 10_000;
const NAMES = { http2: "HTTP/2", http1: "HTTP/1.1", peer: "the peer protocol" } as const;
/** File descriptors belong to the process, so all its ports share one limit. */
const PROCESS_LIMIT = new ConnectionLimit();

export function listen(
  address: Address,
  protocols: Protocols,
  tls?: NodeTls,
  limit: ConnectionLimit = PROCESS_LIMIT,
): Promise<Listening> {
  const server = serverOf(tls, protocols, (socket) => {
    // An error before protocol detection means that the peer has disconnected.
    const forget = (): void => void socket.destroy();
    socket.on("error", forget);
    const timer = setTimeout(forget, SILENCE_MS);
    socket.once("close", () => clearTimeout(timer));
    let head: Buffer = Buffer.alloc(0);
    const look = (): void => {
      const chunk = socket.read() as Buffer | null;
      if (chunk === null) return;
      head = head.length === 0 ? chunk : Buffer.concat([head, chunk]);
      if (head.length < DECIDING_BYTES) return;
      socket.off("readable", look);
      socket.unshift(head);
      socket.off("error", forget);
      clearTimeout(timer);
      route(socket, head, protocols, limit);
    };
    socket.on("readable", look);
  });
  server.on("connection", (socket) => {
    const excess = limit.accepted(socket);
    if (excess !== undefined) reject(excess, limit.describe(), protocols);
  });
  return new Promise((resolve) => {
    // After listening has begun, an error concerns only one failed accept.
    server.on("error", (error: NodeJS.ErrnoException) => {
      resolve({ ok: false, detail: describeFailure(address, error) });
    });
    server.listen(address.port, address.host, () => {
      const { port } = server.address() as AddressInfo;
      resolve({
        ok: true,
        listener: { address: { ...address, port }, stop: () => void server.close() },
      });
    });
  });
}

interface Port {
  readonly address: Address;
  readonly protocols: Protocols;
}

/** Listens on all ports, or on none if one fails. */
export async function listenAll(
  ports: readonly Port[],
  tls: NodeTls | undefined,
): Promise<
  | { readonly ok: true; readonly listeners: readonly Listener[] }
  | { readonly ok: false; readonly detail: string }
> {
  const listeners: Listener[] = [];
  for (const { address, protocols } of ports) {
    const listening = await listen(address, protocols, tls);
    if (!listening.ok) {
      for (const listener of listeners) listener.stop();
      return listening;
    }
    listeners.push(listening.listener);
  }
  return { ok: true, listeners };
}

/** `accept` gets each connection after its TLS handshake, if there is one. */
function serverOf(
  tls: NodeTls | undefined,
  protocols: Protocols,
  accept: (socket: Socket) => void,
): Server {
  const options = { noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEPALIVE_MS };
  if (tls === undefined) return createServer(options, accept);
  let context = { ...clientTls(tls), minVersion: "TLSv1.2" } as const;
  const server = createTlsServer(
    {
      ...options,
      ...context,
      requestCert: true,
      rejectUnauthorized: true,
      handshakeTimeout: SILENCE_MS,
      // HTTP/2 serves only gRPC, so browsers and curl must get HTTP/1.1. The order is PD's.
      ALPNProtocols: ["http/1.1", "h2"],
    },
    (socket) => {
      identify(socket);
      const reason = unwelcome(socket, tls);
      if (reason === undefined) accept(socket);
      else reject(socket, reason, protocols);
    },
  );
  server.prependListener("connection", () => {
    if (context.cert === tls.cert) return;
    context = { ...context, ...clientTls(tls) };
    server.setSecureContext(context);
  });
  server.on("tlsClientError", (error, socket) => {
    // For a certificate that fails verification, the error only says that the socket was closed.
    const code: unknown = socket.authorizationError;
    const cause =
      typeof code === "string"
        ? `the client's certificate is not accepted: ${code}`
        : error.message;
    reject(socket, `TLS handshake failed: ${cause}`, protocols);
  });
  return server;
}

/** How the methods of HTTP begin. */
const METHOD = /^(GET|PUT|POS|HEA|DEL|PAT|OPT)/;

function route(socket: Socket, head: Buffer, protocols: Protocols, limit: ConnectionLimit): void {
  const protocol = protocolOf(head);
  if (protocol === undefined) {
    const reason = head[0] === 0x16 ? "TLS handshake on a port without TLS" : "unknown protocol";
    return reject(socket, reason, protocols);
  }
  const serve = protocols[protocol];
  if (serve === undefined) {
    const reason = `this port does not serve ${NAMES[protocol]}`;
    // HTTP/2 demands that an invalid preface closes the connection, so only methods are answered.
    if (
      protocol === "peer" ||
      (protocol === "http1" && !METHOD.test(head.toString("latin1", 0, 3)))
    )
      return reject(socket, reason, protocols);
    protocols.rejected?.(reason, remoteOf(socket));
    refuseAtWrongPort(socket, protocol, protocols.peer !== undefined);
  } else if (limit.admit(socket, protocol)) serve(socket);
  else reject(socket, limit.describe(), protocols);
}

function protocolOf(head: Buffer): Protocol | undefined {
  const start = head.toString("latin1", 0, HTTP2_PREFACE.length);
  const begins = (magic: string): boolean => start.startsWith(magic.slice(0, start.length));
  if (begins(HTTP2_PREFACE)) return "http2";
  if (begins(PEER_MAGIC)) return "peer";
  return /^[A-Z]{3}/.test(start) ? "http1" : undefined;
}

const remoteOf = (socket: Socket): string =>
  `${socket.remoteAddress ?? "?"}:${socket.remotePort ?? 0}`;

function reject(socket: Socket, reason: string, protocols: Protocols): void {
  protocols.rejected?.(reason, remoteOf(socket));
  socket.on("error", () => undefined);
  socket.destroy();
}

function describeFailure(address: Address, error: NodeJS.ErrnoException): string {
  const where = formatAddress(address);
  const reason = LISTEN_FAILURES[error.code ?? ""] ?? error.message;
  return `cannot listen on ${where}: ${reason}`;
}
