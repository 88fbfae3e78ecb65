/** When regions are split by their size, under TiKV's names. */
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

const MIB = 2 ** 20;
const KEYS_PER_MIB = 10_000;

/** One line that says what is wrong, if anything is. */
export function splitProblem(file: SplitFile): string | undefined {
  const { bytes, keys, atOnce } = splitSettings(file);
  if (bytes.part === 0) return "coprocessor.region-split-size must not be 0";
  if (keys.part === 0) return "coprocessor.region-split-keys must not be 0";
  if (atOnce === 0) return "coprocessor.batch-split-limit must not be 0";
  if (bytes.max < bytes.part) {
    return "coprocessor.region-max-size must be at least coprocessor.region-split-size";
  }
  if (keys.max < keys.part) {
    return "coprocessor.region-max-keys must be at least coprocessor.region-split-keys";
  }
  return undefined;
}

/** What is not said follows from the size of a part, as in TiKV. */
export function splitSettings(file: SplitFile): SplitConfig {
  const partBytes = file["coprocessor.region-split-size"] ?? 256 * MIB;
  const partKeys =
    file["coprocessor.region-split-keys"] ?? Math.ceil((partBytes / MIB) * KEYS_PER_MIB);
  return {
    checkMs: file["raftstore.split-region-check-tick-interval"] ?? 10_000,
    bytes: {
      part: partBytes,
      max: file["coprocessor.region-max-size"] ?? Math.floor(partBytes * 1.5),
    },
    keys: {
      part: partKeys,
      max: file["coprocessor.region-max-keys"] ?? Math.floor(partKeys * 1.5),
    },
    atOnce: file["coprocessor.batch-split-limit"] ?? 10,
    ...(file["coprocessor.raw-borders"] === true ? { rawBorders: true } : {}),
  };
}
