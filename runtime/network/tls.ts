/**
 * Mutual TLS between nodes and with clients, as in TiKV and PD: a node has one certificate for all
 * connections, and one CA must have signed the certificates of all peers and clients.
 */
import { connect as connectTcp, isIP, SocketAddress } from "node:net";
import type { Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import type { PeerCertificate, TLSSocket } from "node:tls";
import type { Address } from "./address.ts";

/** The certificates and keys are in PEM format. */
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
  /** If there are any, a subject alternative name must also contain one of them, as in TiKV. */
  readonly allowedAltNames?: readonly string[];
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

/** A connection to another node, and the event after which it is writable. */
export function connectTo(
  address: Address,
  tls: NodeTls | undefined,
): { readonly socket: Socket; readonly ready: "connect" | "secureConnect" } {
  const to = { ...address, noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEPALIVE_MS };
  if (tls === undefined) return { socket: connectTcp(to), ready: "connect" };
  // No server name is sent for an address, but the certificate must match the address.
  const name = isIP(address.host) === 0 ? { servername: address.host } : {};
  const socket = connectTls({ ...to, ...clientTls(tls), ...name });
  // `tls.connect` ignores these two as options.
  socket.setNoDelay(true).setKeepAlive(true, KEEPALIVE_MS);
  return { socket, ready: "secureConnect" };
}

/** The client of an accepted TLS connection. */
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

/** Why the client's certificate is rejected, if it is. */
export function unwelcome(socket: TLSSocket, tls: NodeTls): string | undefined {
  const { allowedNames, allowedAltNames = [] } = tls;
  if (allowedNames.length === 0 && allowedAltNames.length === 0) return undefined;
  const { subject, subjectaltname = "" } = socket.getPeerCertificate();
  const name: unknown = subject?.CN;
  if (allowedNames.length > 0 && !(typeof name === "string" && allowedNames.includes(name)))
    return `the name of the client's certificate, ${String(name)}, is not allowed`;
  const isAllowed = (altName: string): boolean =>
    allowedAltNames.some((allowed) => altName.includes(allowed));
  if (allowedAltNames.length === 0 || altNamesOf(subjectaltname).some(isAllowed)) return undefined;
  return `the client's certificate, ${String(name)}, has no name that cert-allowed-san allows`;
}

/**
 * The host names, URIs and IP addresses in Node's list. Node writes a name with special characters
 * as a JSON string, in which a comma is escaped.
 */
function altNamesOf(list: string): readonly string[] {
  return list.split(", ").flatMap((entry) => {
    const [, kind, name] = /^(DNS|URI|IP Address):(.*)$/s.exec(entry) ?? [];
    if (name === undefined) return [];
    if (kind === "IP Address" && isIP(name) === 6)
      return [new SocketAddress({ address: name, family: "ipv6" }).address];
    return [name.startsWith('"') ? (JSON.parse(name) as string) : name];
  });
}
