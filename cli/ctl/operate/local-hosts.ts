/** Finds the advertised hosts that belong to the machine on which the command runs. */
import { lookup } from "node:dns/promises";
import { networkInterfaces } from "node:os";
import { parseAddress } from "../../../runtime/network/address.ts";

export async function localHosts(addresses: readonly string[]): Promise<string[]> {
  const own = Object.values(networkInterfaces()).flatMap((list = []) =>
    list.map(({ address }) => address),
  );
  const hosts = [...new Set(addresses.flatMap((address) => parseAddress(address)?.host ?? []))];
  // The name of a lost machine may no longer resolve.
  const resolved = await Promise.all(
    hosts.map((host) => lookup(host, { all: true }).catch(() => [])),
  );
  // Debian resolves a machine's own name to 127.0.1.1, which no interface lists.
  return hosts.filter((_, i) =>
    resolved[i]!.some(({ address }) => own.includes(address) || address.startsWith("127.")),
  );
}
