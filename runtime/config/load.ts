/** Load-based split, the slow score and the rate of snapshots and backups, under TiKV's names. */
import { DEFAULT_LOAD } from "../../engine/store/defaults.ts";
import type { LoadConfig } from "../../engine/store/types.ts";
import { boundsProblem } from "./bounds.ts";
import type { Values } from "./file.ts";

export const LOAD_SCHEMA = {
  "split.qps-threshold": "count",
  "split.byte-threshold": "size",
  "split.detect-times": "count",
  "split.split-balance-score": "ratio",
  "raftstore.inspect-interval": "duration",
  "server.snap-io-max-bytes-per-sec": "size",
} as const;

type LoadFile = Values<typeof LOAD_SCHEMA>;

export const loadProblem = (file: LoadFile): string | undefined =>
  boundsProblem(file, [
    ["split.detect-times", 1, Infinity, "at least 1"],
    ["split.split-balance-score", 0, 1, "from 0 to 1"],
    ["raftstore.inspect-interval", 1, Infinity, "at least 1ms"],
  ]);

export const loadSettings = (file: LoadFile): LoadConfig => ({
  ...DEFAULT_LOAD,
  splitQps: file["split.qps-threshold"] ?? DEFAULT_LOAD.splitQps,
  splitBytesPerSecond: file["split.byte-threshold"] ?? DEFAULT_LOAD.splitBytesPerSecond,
  detectMs: (file["split.detect-times"] ?? DEFAULT_LOAD.detectMs / 1000) * 1000,
  splitBalance: file["split.split-balance-score"] ?? DEFAULT_LOAD.splitBalance,
  inspectMs: file["raftstore.inspect-interval"] ?? DEFAULT_LOAD.inspectMs,
  bulkBytesPerSecond: file["server.snap-io-max-bytes-per-sec"] ?? DEFAULT_LOAD.bulkBytesPerSecond,
});
