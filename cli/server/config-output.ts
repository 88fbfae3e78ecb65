/** The output of `tikv-server --print-sample-config` and `--config-info json`. */
import { stringify } from "smol-toml";
import { effectiveValues } from "../../server/config/effective.ts";
import { nested } from "../../server/config/setting.ts";
import { TIKV_SETTINGS } from "../../server/config/tikv-schema.ts";
import { TIKV_VERSION, tikvSettings } from "../../server/config/tikv.ts";
import type { TikvSettings } from "../../server/config/tikv.ts";

const valuesOf = (settings: TikvSettings): Readonly<Record<string, unknown>> =>
  effectiveValues(settings, settings.store(settings.addr, settings.statusAddr));

function defaults(): Readonly<Record<string, unknown>> {
  const made = tikvSettings({}, {}, 0);
  if (!made.ok) throw new Error(made.detail);
  return valuesOf(made.settings);
}

export function sampleConfig(): string {
  const blank = Object.entries(TIKV_SETTINGS).filter(([, one]) => "isBlankInSample" in one);
  const values = { ...defaults(), ...Object.fromEntries(blank.map(([key]) => [key, ""])) };
  return `# An empty string selects the default.\n${stringify(nested(values)).trim()}\n`;
}

/** Formats the settings in the JSON shape of TiKV. */
export function configInfo(settings: TikvSettings): string {
  const usual = defaults();
  const parameters = Object.entries(valuesOf(settings)).map(([key, value]) => ({
    Name: key,
    DefaultValue: usual[key],
    ...(key in settings.file && { ValueInFile: value }),
  }));
  const info = { Component: "TiKV Server", Version: TIKV_VERSION, Parameters: parameters };
  return `${JSON.stringify(info, undefined, 2)}\n`;
}
