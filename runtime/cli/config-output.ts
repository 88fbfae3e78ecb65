/** The output of `tikv-server --print-sample-config` and `--config-info json`. */
import { stringify } from "smol-toml";
import { effectiveValues, nested } from "../config/effective.ts";
import { TIKV_VERSION, tikvSettings } from "../config/tikv.ts";
import type { TikvSettings } from "../config/tikv.ts";

const valuesOf = (settings: TikvSettings): Readonly<Record<string, unknown>> =>
  effectiveValues(settings, settings.store(settings.addr, settings.statusAddr));

function defaults(): Readonly<Record<string, unknown>> {
  const made = tikvSettings({}, {}, 0);
  if (!made.ok) throw new Error(made.detail);
  // These follow from other settings or the machine, and must do so wherever the sample is used.
  return {
    ...valuesOf(made.settings),
    "server.advertise-addr": "",
    "server.advertise-status-addr": "",
    "memory-usage-limit": "0B",
    "raftstore.capacity": "0B",
  };
}

export const sampleConfig = (): string => `${stringify(nested(defaults())).trim()}\n`;

/** In the JSON shape of TiKV. */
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
