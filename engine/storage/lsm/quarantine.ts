/** Changes the quarantines that wait for an edit of the manifest. */
import type { RegionId } from "../../base/ids.ts";
import type { TreeState } from "./state.ts";
import type { Layer } from "./types.ts";

const without = (regions: Iterable<RegionId>, region: RegionId): readonly RegionId[] =>
  [...regions].filter((other) => other !== region);

export const quarantinedBy = (layer: Layer): readonly RegionId[] =>
  layer.type === "memtable" ? (layer.quarantined ?? []) : [];

export const withQuarantine = (tree: TreeState, region: RegionId): TreeState => ({
  ...tree,
  toQuarantine: new Set([...tree.toQuarantine, region]),
  toRelease: without(tree.toRelease, region),
});

export const withQuarantineAtFlush = (tree: TreeState, region: RegionId): TreeState => ({
  ...tree,
  toQuarantineWithFlush: [...without(tree.toQuarantineWithFlush, region), region],
  toRelease: without(tree.toRelease, region),
});

export function withoutQuarantine(tree: TreeState, region: RegionId): TreeState {
  const names = (layer: Layer): boolean => quarantinedBy(layer).includes(region);
  // An edit with a pending quarantine may be in progress.
  const mayBeRecorded =
    tree.quarantined.has(region) || tree.toQuarantine.has(region) || tree.layers.some(names);
  return {
    ...tree,
    layers: tree.layers.map((layer) =>
      names(layer) ? { ...layer, quarantined: without(quarantinedBy(layer), region) } : layer,
    ),
    toQuarantine: new Set(without(tree.toQuarantine, region)),
    toQuarantineWithFlush: without(tree.toQuarantineWithFlush, region),
    toRelease: [...without(tree.toRelease, region), ...(mayBeRecorded ? [region] : [])],
  };
}
