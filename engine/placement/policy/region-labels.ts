/** Labels on key ranges, such as `schedule=deny`. A label may expire. */
import * as tree from "../../base/tree.ts";
import {
  boundariesWithin,
  compareText,
  reindexRanges,
  itemsAt,
  type KeySpan,
  MAX_OVERLAP,
  type RangeIndex,
} from "./range-index.ts";

export interface RegionLabel {
  readonly key: string;
  readonly value: string;
  /** 0 for a label that does not expire. */
  readonly ttlMs: number;
  /** Wall-clock start of the TTL. The leader replaces 0 by the present time. */
  readonly startMs: number;
}

export interface LabelRule {
  readonly id: string;
  /** If two rules have the same label key, the one with the higher index wins. */
  readonly index: number;
  readonly labels: readonly RegionLabel[];
  readonly ranges: readonly KeySpan[];
}

export interface LabelRules {
  /** The rules, in order of id. */
  readonly rules: readonly LabelRule[];
  readonly index: RangeIndex<KeySpan & { readonly rule: LabelRule }>;
}

export const MAX_LABEL_RANGES = 16_384;

export const noLabelRules = (): LabelRules => ({ rules: [], index: tree.empty() });

/** Rules that are shared with `before` are not indexed again. */
export function labelRulesOf(
  unsorted: readonly LabelRule[],
  before: LabelRules = noLabelRules(),
): LabelRules | string {
  if (unsorted.length === 0) return noLabelRules();
  const rules = unsorted.toSorted((a, b) => compareText(a.id, b.id));
  const spans: (KeySpan & { readonly rule: LabelRule })[] = [];
  for (const rule of rules)
    for (const { startKey, endKey } of rule.ranges) spans.push({ startKey, endKey, rule });
  if (spans.length > MAX_LABEL_RANGES)
    return `at most ${MAX_LABEL_RANGES} labelled ranges are allowed`;
  const changed = difference(before.rules, rules).flatMap(({ ranges }) => ranges);
  const index = reindexRanges(before.index, spans, changed, (some) =>
    some.toSorted((a, b) => a.rule.index - b.rule.index),
  );
  return index === undefined ? `more than ${MAX_OVERLAP} label rules overlap` : { rules, index };
}

/** The rules that only one of the lists has. Both are in order of id. */
function difference(
  before: readonly LabelRule[],
  after: readonly LabelRule[],
): readonly LabelRule[] {
  const changed: LabelRule[] = [];
  let i = 0;
  for (const rule of after) {
    while (i < before.length && before[i] !== rule && before[i]!.id <= rule.id)
      changed.push(before[i++]!);
    if (before[i] === rule) i += 1;
    else changed.push(rule);
  }
  return changed.concat(before.slice(i));
}

export const isLive = ({ ttlMs, startMs }: RegionLabel, wallMs: number): boolean =>
  ttlMs === 0 || wallMs < startMs + ttlMs;

/** The rules without their expired labels. */
export const liveRules = ({ rules }: LabelRules, wallMs: number): readonly LabelRule[] =>
  rules
    .map((rule) => {
      const labels = rule.labels.filter((label) => isLive(label, wallMs));
      return labels.length === rule.labels.length ? rule : { ...rule, labels };
    })
    .filter(({ labels }) => labels.length > 0);

/** The labels of all ranges that overlap `span`, so they hold before a region is split for them. */
export function labelsOf(
  { index }: LabelRules,
  span: KeySpan,
  wallMs: number,
): ReadonlyMap<string, string> {
  const labels = new Map<string, string>();
  for (const key of [span.startKey, ...boundariesWithin(index, span, MAX_OVERLAP)]) {
    for (const { rule } of itemsAt(index, key)) {
      for (const label of rule.labels)
        if (isLive(label, wallMs)) labels.set(label.key, label.value);
    }
  }
  return labels;
}
