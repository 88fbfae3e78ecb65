/** Coprocessor plugins. The directory's key is TiKV's; the limits are Rutile's own. */
import { DEFAULT_TIME_LIMIT_MS } from "../../engine/plugin/run.ts";
import { boundsProblem } from "./bounds.ts";
import type { Values } from "./file.ts";

export const PLUGIN_SCHEMA = {
  "coprocessor-v2.coprocessor-plugin-directory": "text",
  "coprocessor-v2.workers": "count",
  "coprocessor-v2.time-limit": "duration",
  "coprocessor-v2.memory-limit": "size",
} as const;

type PluginFile = Values<typeof PLUGIN_SCHEMA>;

export interface PluginSettings {
  /** Empty if there are no plugins. */
  readonly directory: string;
  readonly workers: number;
  readonly timeLimitMs: number;
  readonly heapBytes: number;
}

export const pluginProblem = (file: PluginFile): string | undefined =>
  boundsProblem(file, [
    ["coprocessor-v2.workers", 1, 64, "from 1 to 64"],
    ["coprocessor-v2.time-limit", 1, 3_600_000, "from 1ms to 1h"],
    ["coprocessor-v2.memory-limit", 32 << 20, 2 ** 36, "from 32MiB to 64GiB"],
  ]);

export const pluginSettings = (file: PluginFile): PluginSettings => ({
  directory: file["coprocessor-v2.coprocessor-plugin-directory"] ?? "",
  workers: file["coprocessor-v2.workers"] ?? 2,
  timeLimitMs: file["coprocessor-v2.time-limit"] ?? DEFAULT_TIME_LIMIT_MS,
  heapBytes: file["coprocessor-v2.memory-limit"] ?? 256 << 20,
});
