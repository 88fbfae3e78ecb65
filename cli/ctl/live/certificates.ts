/** For `health`: which certificates of the cluster have expired, or will soon. */
import { X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";
import { connect } from "node:tls";
import { isIP } from "node:net";
import { parseAddress } from "../../../runtime/network/address.ts";
import {
  describeExpiry,
  expiryOf,
  expiryOfChain,
} from "../../../runtime/network/certificate-expiry.ts";
import type { Connection } from "../../common/connection.ts";

export interface NamedAddress {
  /** Such as `store 4`. */
  readonly name: string;
  /** `host:port`, or a URL. */
  readonly address: string;
}

const PARALLEL_HANDSHAKES = 128;

/** One line for each certificate, with all who use it. A node that does not answer is left out. */
export async function certificateWarnings(
  nodes: readonly NamedAddress[],
  connection: Connection,
  nowMs: number,
): Promise<readonly string[]> {
  const { tls } = connection.options;
  if (tls === undefined) return [];
  const users = new Map<string, string[]>();
  const add = (name: string, warning: string | undefined): void => {
    if (warning !== undefined) users.getOrInsert(warning, []).push(name);
  };
  add("this client", describeExpiry(expiryOf(tls), nowMs));
  for (let at = 0; at < nodes.length; at += PARALLEL_HANDSHAKES) {
    const batch = nodes.slice(at, at + PARALLEL_HANDSHAKES);
    const warnings = await Promise.all(batch.map((node) => warningOf(node, connection, nowMs)));
    for (const [i, { name }] of batch.entries()) add(name, warnings[i]);
  }
  return [...users].map(([warning, names]) => `${names.join(", ")}: ${warning}`);
}

function warningOf(
  node: NamedAddress,
  { options, timeoutMs }: Connection,
  nowMs: number,
): Promise<string | undefined> {
  const address = parseAddress(node.address);
  if (address === undefined) return Promise.resolve(undefined);
  const name = isIP(address.host) === 0 ? { servername: address.host } : {};
  const socket = connect({ ...address, ...options.tls, ...name });
  const timer = setTimeout(() => socket.destroy(), timeoutMs);
  let warning: string | undefined;
  socket.once("secureConnect", () => {
    warning = describeExpiry(expiryOfChain(chainOf(socket)), nowMs);
    socket.end().resume();
  });
  socket.on("error", ({ code }: NodeJS.ErrnoException) => {
    if (code === "CERT_HAS_EXPIRED") warning = "the certificate or its authority has expired";
  });
  return new Promise((resolve) =>
    socket.once("close", () => {
      clearTimeout(timer);
      resolve(warning);
    }),
  );
}

function chainOf(socket: TLSSocket): readonly X509Certificate[] {
  // The root is its own issuer.
  const chain = new Set<DetailedPeerCertificate>([socket.getPeerCertificate(true)]);
  for (const { issuerCertificate } of chain) if (issuerCertificate) chain.add(issuerCertificate);
  return [...chain].map(({ raw }) => new X509Certificate(raw));
}
