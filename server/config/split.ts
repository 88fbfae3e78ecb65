/** When regions are split by their size, under TiKV's names. */
import { splitKeys, splitLimit } from "../../engine/store/defaults.ts";
import type { SplitConfig } from "../../engine/store/types.ts";
import type { TikvFile } from "./tikv-schema.ts";

/** An error message, or undefined. */
export function splitProblem({ bytes, keys, atOnce }: SplitConfig): string | undefined {
  if (bytes.target === 0) return "coprocessor.region-split-size must not be 0";
  if (keys.target === 0) return "coprocessor.region-split-keys must not be 0";
  if (atOnce === 0) return "coprocessor.batch-split-limit must not be 0";
  if (bytes.max < bytes.target) {
    return "coprocessor.region-max-size must be at least coprocessor.region-split-size";
  }
  if (keys.max < keys.target) {
    return "coprocessor.region-max-keys must be at least coprocessor.region-split-keys";
  }
  return undefined;
}

/** Unset keys are derived from the split size, as in TiKV. */
export function splitSettings(file: TikvFile, split: SplitConfig): SplitConfig {
  const targetBytes = split.bytes.target;
  const targetKeys = file["coprocessor.region-split-keys"] ?? splitKeys(targetBytes);
  return {
    ...split,
    bytes: {
      target: targetBytes,
      max: file["coprocessor.region-max-size"] ?? splitLimit(targetBytes).max,
    },
    keys: {
      target: targetKeys,
      max: file["coprocessor.region-max-keys"] ?? splitLimit(targetKeys).max,
    },
    ...(file["coprocessor.raw-borders"] === true ? { rawBorders: true } : {}),
  };
}
