/**
 * The labels by which the stores of one node (`tikv-server --stores`) tell PD that they fail
 * together.
 */

/** The label's value is the address of the node's first store. */
export const NODE_LABEL = "rutile-node";
/** The position of a store in its node, from 0. */
export const INDEX_LABEL = "rutile-index";

export const nodeLabels = (
  firstAddress: string,
  index: number,
): readonly { readonly key: string; readonly value: string }[] => [
  { key: NODE_LABEL, value: firstAddress },
  { key: INDEX_LABEL, value: String(index) },
];
