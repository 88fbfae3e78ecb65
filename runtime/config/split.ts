/** When regions are split by their size, under TiKV's names. */
import { DEFAULT_STORE, splitKeys, splitLimit } from "../../engine/store/defaults.ts";
import type { SplitConfig } from "../../engine/store/types.ts";
import type { Values } from "./file.ts";

export const SPLIT_SCHEMA = {
  "coprocessor.region-split-size": "size",
  "coprocessor.region-max-size": "size",
  "coprocessor.region-split-keys": "count",
  "coprocessor.region-max-keys": "count",
  "coprocessor.batch-split-limit": "count",
  "coprocessor.raw-borders": "flag",
  "raftstore.split-region-check-tick-interval": "duration",
} as const;

type SplitFile = Values<typeof SPLIT_SCHEMA>;

/** An error message, or undefined. */
export function splitProblem(file: SplitFile): string | undefined {
  const { bytes, keys, atOnce } = splitSettings(file);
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
export function splitSettings(file: SplitFile): SplitConfig {
  const { split } = DEFAULT_STORE;
  const targetBytes = file["coprocessor.region-split-size"] ?? split.bytes.target;
  const targetKeys = file["coprocessor.region-split-keys"] ?? splitKeys(targetBytes);
  return {
    ...split,
    checkMs: file["raftstore.split-region-check-tick-interval"] ?? split.checkMs,
    bytes: {
      target: targetBytes,
      max: file["coprocessor.region-max-size"] ?? splitLimit(targetBytes).max,
    },
    keys: {
      target: targetKeys,
      max: file["coprocessor.region-max-keys"] ?? splitLimit(targetKeys).max,
    },
    atOnce: file["coprocessor.batch-split-limit"] ?? split.atOnce,
    ...(file["coprocessor.raw-borders"] === true ? { rawBorders: true } : {}),
  };
}
