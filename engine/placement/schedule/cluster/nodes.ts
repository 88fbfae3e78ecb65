/**
 * Nodes with several stores. Two voters of a region never share one. Replicas prefer stores of the
 * same index, so that a store exchanges fewer and larger batches with one store of each other node.
 */
import { INDEX_LABEL, NODE_LABEL } from "../../../base/node-labels.ts";
import { type Peer, type Store, StoreState } from "../../../protocol/gen/metapb.ts";
import { labelValue } from "../../policy/rules.ts";

export interface NodePosition {
  /** The node's stores by index. Its stores share this map, so it also identifies the node. */
  readonly node: ReadonlyMap<number, number>;
  readonly index: number;
}

/** By store id. A store that is a node of its own is absent. */
export type Nodes = ReadonlyMap<number, NodePosition>;

type Placed = Pick<Peer, "storeId">;

/**
 * When a node gets more stores, they may register before the first one has restarted with its
 * labels. That one is then known by its address.
 */
export function nodesOf(stores: readonly Store[]): Nodes {
  const byName = new Map<string, Map<number, number>>();
  for (const { labels } of stores) {
    const name = labelValue(labels, NODE_LABEL);
    if (name !== "") byName.set(name, new Map());
  }
  const nodes = new Map<number, NodePosition>();
  for (const { id, labels, address, state } of byName.size === 0 ? [] : stores) {
    const node = byName.get(labelValue(labels, NODE_LABEL) || address);
    if (node === undefined) continue;
    const index = Number(labelValue(labels, INDEX_LABEL)) || 0;
    // Ids ascend, so a store that replaces another one takes its index.
    if (state !== StoreState.Tombstone) node.set(index, id);
    nodes.set(id, { node, index });
  }
  return nodes;
}

/** Whether these are two stores of one node. */
export function shareNode(nodes: Nodes, a: number, b: number): boolean {
  const node = nodes.get(a)?.node;
  return node !== undefined && a !== b && node === nodes.get(b)?.node;
}

export const sharesNodeWith = (nodes: Nodes, store: number, others: readonly Placed[]): boolean =>
  nodes.size > 0 && others.some(({ storeId }) => shareNode(nodes, store, storeId));

/** The peers that share a node with an earlier one in the list. */
export const surplusOf = <T extends Placed>(nodes: Nodes, peers: readonly T[]): readonly T[] =>
  nodes.size === 0
    ? []
    : peers.filter(({ storeId }, i) => sharesNodeWith(nodes, storeId, peers.slice(0, i)));

/** A store of `added` and another of `voters` on its node, if there are such. */
export function sharedNodeOf(
  nodes: Nodes,
  added: readonly number[],
  voters: readonly number[],
): readonly [number, number] | undefined {
  for (const store of added) {
    const other = voters.find((voter) => shareNode(nodes, store, voter));
    if (other !== undefined) return [store, other];
  }
  return undefined;
}

/** How many of `others` have another index than `store`. A node of one store matches any index. */
export function indexMismatches(nodes: Nodes, store: number, others: readonly Placed[]): number {
  const index = nodes.get(store)?.index;
  if (index === undefined) return 0;
  let count = 0;
  for (const { storeId } of others) if ((nodes.get(storeId)?.index ?? index) !== index) count += 1;
  return count;
}

/**
 * The store of the node of `store` that has the index of `model`, unless that is `store` itself.
 */
export function storeWithIndexOf(nodes: Nodes, store: number, model: number): number | undefined {
  const index = nodes.get(model)?.index;
  const found = index === undefined ? undefined : nodes.get(store)?.node.get(index);
  return found === store ? undefined : found;
}
