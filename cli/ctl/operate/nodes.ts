/** Finds the stores and members that a name on the command line stands for. */
import { isIP } from "node:net";
import { nodesOf } from "../../../engine/placement/schedule/cluster/nodes.ts";
import type { Store } from "../../../engine/protocol/gen/metapb.ts";

export interface Member {
  readonly id: string;
  readonly name: string;
  /** `host:port` for clients. Empty if the leader has not heard from the member. */
  readonly address: string;
  readonly peerAddress: string;
  readonly isLearner: boolean;
  readonly isLeader: boolean;
}

export interface Selection {
  readonly stores: readonly number[];
  readonly members: readonly string[];
}

export const addressOf = (url: string = ""): string => url.replace(/^https?:\/\/|\/$/g, "");

/** Also by its host, or by the first label of its host name, which is a Kubernetes pod's name. */
export function isAt(name: string, address: string): boolean {
  const host = address.slice(0, address.lastIndexOf(":")).replace(/^\[|\]$/g, "");
  const names = [address, host, isIP(host) === 0 ? host.split(".")[0]! : host];
  return address !== "" && names.some((one) => one.toLowerCase() === addressOf(name).toLowerCase());
}

/** Everything that `name` can mean. A store stands for all stores of its node. */
export function select(
  name: string,
  stores: readonly Store[],
  members: readonly Member[],
): Selection {
  const nodes = nodesOf(stores);
  const named = stores.filter(({ id, address }) => String(id) === name || isAt(name, address));
  const sharesNode = (store: Store): boolean =>
    nodes.has(store.id) &&
    named.some(({ id }) => nodes.get(id)?.node === nodes.get(store.id)!.node);
  return {
    stores: stores.filter((one) => named.includes(one) || sharesNode(one)).map(({ id }) => id),
    members: members
      .filter((one) => one.name === name || isAt(name, one.address) || isAt(name, one.peerAddress))
      .map((one) => one.name),
  };
}
