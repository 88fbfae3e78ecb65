/** A node without TLS listens only on loopback, unless its operator asks for more. */
import { Option } from "commander";
import { type Address, formatAddress, isLoopback } from "../../runtime/network/address.ts";
import type { NodeTls } from "../../runtime/network/tls.ts";

export interface InsecureFlag {
  readonly insecure?: true;
}

/** Commander's `env` would take any value of the variable as a yes, also 0. */
export const insecureOption = (): Option =>
  new Option("--insecure", "listen beyond loopback without TLS (or set RUTILE_INSECURE=1)");

/** Undefined if the node may listen on these addresses. */
export function openPortProblem(
  addresses: readonly Address[],
  tls: NodeTls | undefined,
  { insecure }: InsecureFlag,
  env: NodeJS.ProcessEnv = process.env,
): string | undefined {
  if (tls !== undefined || insecure === true || env["RUTILE_INSECURE"] === "1") return undefined;
  const open = addresses.filter(({ host }) => !isLoopback(host)).map(formatAddress);
  if (open.length === 0) return undefined;
  return (
    `refusing to listen on ${open.join(" and ")} without TLS: anyone who can connect could read and change all data. ` +
    "Set up TLS (rutile/docs/operate/permissions.md#your-own-cluster), or on a private network pass --insecure or set RUTILE_INSECURE=1. " +
    "A node of an existing cluster without TLS needs the latter"
  );
}
