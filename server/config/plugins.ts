/** The settings of coprocessor plugins. */
import { defaultsOf, type FileOf } from "./setting.ts";
import { PLUGIN_SETTINGS } from "./settings/services.ts";

export interface PluginSettings {
  /** Empty if there are no plugins. */
  readonly directory: string;
  readonly workers: number;
  readonly timeLimitMs: number;
  readonly heapBytes: number;
}

export function pluginSettings(file: FileOf<typeof PLUGIN_SETTINGS>): PluginSettings {
  const values = { ...defaultsOf(PLUGIN_SETTINGS), ...file };
  return {
    directory: values["coprocessor-v2.coprocessor-plugin-directory"],
    workers: values["coprocessor-v2.workers"],
    timeLimitMs: values["coprocessor-v2.time-limit"],
    heapBytes: values["coprocessor-v2.memory-limit"],
  };
}
