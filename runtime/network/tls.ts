/**
 * TLS between nodes and with clients, as TiKV and PD have it: one certificate that a node shows to
 * everybody, and one authority that has to vouch for everybody else, clients too.
 */
import { connect as connectTcp, isIP } from "node:net";
import type { Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import type { PeerCertificate, TLSSocket } from "node:tls";
import type { Address } from "./address.ts";

/** In PEM. */
export interface Certificates {
  readonly ca: Buffer;
  /** This node's certificate, with its chain. */
  readonly cert: Buffer;
  readonly key: Buffer;
}

/** `certificate-reload.ts` replaces the certificates in place: read them for each connection. */
export interface NodeTls extends Certificates {
  /** Common names of the certificates that are accepted; empty accepts all that the CA signed. */
  readonly allowedNames: readonly string[];
  /** Reads the files again. Throws if it cannot. */
  readonly read?: () => Certificates;
}

/** The certificates alone, as a view that follows reloads. */
export const clientTls = (tls: NodeTls): Certificates => ({
  get ca() {
    return tls.ca;
  },
  get cert() {
    return tls.cert;
  },
  get key() {
    return tls.key;
  },
});

/** Idle time before the first TCP keepalive probe; the system's default is two hours. */
export const KEEPALIVE_MS = 10_000;

/** A connection to another node, and the event by which it can be written to. */
export function connectTo(
  address: Address,
  tls: NodeTls | undefined,
): { readonly socket: Socket; readonly ready: "connect" | "secureConnect" } {
  const to = { ...address, noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEPALIVE_MS };
  if (tls === undefined) return { socket: connectTcp(to), ready: "connect" };
  // No server name is sent for an address, but the certificate must be the address's.
  const name = isIP(address.host) === 0 ? { servername: address.host } : {};
  const socket = connectTls({ ...to, ...clientTls(tls), ...name });
  // `tls.connect` ignores these two as options.
  socket.setNoDelay(true).setKeepAlive(true, KEEPALIVE_MS);
  return { socket, ready: "secureConnect" };
}

/** The other side of an accepted TLS connection. */
export interface Client {
  /** The common name of its certificate. */
  readonly name: string;
  readonly remote: string;
}

const CLIENTS = new WeakMap<Socket, Client>();

/** Empty unless the certificate has exactly one. */
export function commonName({ subject }: PeerCertificate): string {
  const name: unknown = subject?.CN;
  return typeof name === "string" ? name : "";
}

/** Fixes the name of a connection when its handshake has been verified. */
export function identify(socket: TLSSocket): void {
  const remote = `${socket.remoteAddress ?? "?"}:${socket.remotePort ?? 0}`;
  CLIENTS.set(socket, { name: commonName(socket.getPeerCertificate()), remote });
}

/** Undefined without TLS. */
export const clientOf = (socket: Socket): Client | undefined => CLIENTS.get(socket);

/** Why the certificate that the other side has shown does not let it in, if so. */
export function unwelcome(socket: TLSSocket, { allowedNames }: NodeTls): string | undefined {
  if (allowedNames.length === 0) return undefined;
  const { subject } = socket.getPeerCertificate();
  const name: unknown = subject?.CN;
  if (typeof name === "string" && allowedNames.includes(name)) return undefined;
  return `the name of the client's certificate, ${String(name)}, is not allowed`;
}
