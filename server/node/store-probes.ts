/**
 * Tells whether a store runs, by connecting to it. Where a member cannot do that although clients
 * can, the store's own connection to the member counts instead. That is no default, because it does
 * not show a wrong advertised address, with which Python would skip every key.
 */
import type { Store } from "../../engine/protocol/gen/metapb.ts";
import type { Connection } from "../../runtime/http2/stream.ts";
import { isLoopback, parseAddress } from "../../runtime/network/address.ts";
import type { Probe } from "../../runtime/network/probes.ts";

type Link = Pick<Connection, "isOpen" | "remoteHost">;

export class StoreProbes {
  /** Undefined if the operator has said that members cannot connect to stores. */
  readonly #probe: Probe | undefined;
  /** By store id, the connection of its latest heartbeat. */
  readonly #links = new Map<number, Link>();

  constructor(probe: Probe | undefined) {
    this.#probe = probe;
  }

  heard(storeId: number, link: Link): void {
    this.#links.set(storeId, link);
  }

  probe({ id, address }: Store, maxAgeMs: number, done: (runs: boolean) => void): void {
    const link = this.#links.get(id);
    if (this.#probe === undefined || isOtherLoopback(address, link)) done(link?.isOpen === true);
    else this.#probe(address, maxAgeMs, done);
  }
}

/** As with Docker's published ports: the loopback of another host is not the member's own. */
const isOtherLoopback = (address: string, link: Link | undefined): boolean =>
  link?.remoteHost !== undefined &&
  !isLoopback(link.remoteHost) &&
  isLoopback(parseAddress(address)?.host ?? "");
