/** The split checker: a region must not span a boundary of a rule, a label rule or a keyspace. */
import type { RegionInfo } from "../../catalog/registry.ts";
import { boundariesWithin, type RangeIndex } from "../../policy/range-index.ts";
import { isValidBoundary } from "../../policy/validate.ts";
import type { ClusterView } from "../cluster/view.ts";
import type { OperatorPlan } from "../operators/operator.ts";

/** One split operator has at most this many keys. */
export const MAX_SPLIT_KEYS = 128;

export function checkBoundaries(
  { source: { policy }, settings, keyspaceBoundaries }: ClusterView,
  { region }: RegionInfo,
): OperatorPlan | undefined {
  const { rules, labels } = policy;
  if (region.isInFlashback || rules.index.size + labels.index.size + keyspaceBoundaries.size <= 1)
    return undefined;
  const splitAt = (index: RangeIndex<unknown>, description: string): OperatorPlan | undefined => {
    const keys = boundariesWithin(index, region, MAX_SPLIT_KEYS).filter((key) =>
      isValidBoundary(settings, key),
    );
    if (keys.length === 0) return undefined;
    return { description, kind: "split", priority: "medium", steps: [{ type: "split", keys }] };
  };
  return (
    (settings["enable-placement-rules"] ? splitAt(rules.index, "rule-split-region") : undefined) ??
    splitAt(labels.index, "labeler-split-region") ??
    splitAt(keyspaceBoundaries, "keyspace-split-region")
  );
}
