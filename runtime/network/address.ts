/** Parses and formats network addresses: `host:port`, `[::1]:port`, and those with a scheme. */

/**
 * The address of both nodes of an embedded database. The catalog keeps it until a server registers
 * the store's real address. It is not valid, so that no client connects to it meanwhile.
 */
export const NO_ADDRESS = "embedded:none";

export interface Address {
  readonly host: string;
  readonly port: number;
}

/**
 * Undefined unless `text` is `host:port`, with or without a scheme. Port 0 is any free port. The
 * host must be valid in a URL, which 1.2.3.999 is not.
 */
export function parseAddress(text: string): Address | undefined {
  const match = /^(?:https?:\/\/)?(?:\[([0-9a-fA-F:]+)\]|([^:/?#\s[\]]+)):(\d{1,5})\/?$/.exec(text);
  if (match === null) return undefined;
  const address = { host: match[1] ?? match[2] ?? "", port: Number(match[3]) };
  return URL.canParse(`http://${formatAddress(address)}`) ? address : undefined;
}

export function formatAddress({ host, port }: Address): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Tells wildcard addresses from reachable ones: `0.0.0.0` and `::` are only for listening. */
export const isUnspecified = ({ host }: Address): boolean =>
  host === "0.0.0.0" || /^[0:]+$/.test(host);

/** By its spelling, without a lookup: other names than `localhost` do not count. */
export function isLoopback(host: string): boolean {
  const url = `http://${formatAddress({ host, port: 1 })}`;
  // A URL has one spelling for each IP address.
  const { hostname } = URL.canParse(url) ? new URL(url) : { hostname: "" };
  return /^(localhost|127(\.\d+){3}|\[::1\]|\[::ffff:7f\w\w:\w+\])$/.test(hostname);
}
