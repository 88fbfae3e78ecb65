/** The output of `tikv-server --print-sample-config` and `--config-info json`. */
import { stringify } from "smol-toml";
import { effectiveValues, nested } from "../config/effective.ts";
import { TIKV_VERSION, tikvSettings } from "../config/tikv.ts";
import type { TikvFile, TikvSettings } from "../config/tikv.ts";

const valuesOf = (settings: TikvSettings): Readonly<Record<string, unknown>> =>
  effectiveValues(settings, settings.store(settings.addr, settings.statusAddr));

function defaults(): Readonly<Record<string, unknown>> {
  const made = tikvSettings({}, {}, 0);
  if (!made.ok) throw new Error(made.detail);
  return valuesOf(made.settings);
}

/**
 * Their defaults follow from other settings or from the machine, so the sample must not fix them.
 */
const DERIVED: readonly (keyof TikvFile)[] = [
  "server.advertise-addr",
  "server.advertise-status-addr",
  "memory-usage-limit",
  "storage.block-cache.capacity",
  "rocksdb.defaultcf.write-buffer-size",
  "rocksdb.defaultcf.max-bytes-for-level-base",
  "raft-engine.target-file-size",
  "raftstore.capacity",
  "raftstore.raft-store-max-leader-lease",
  "coprocessor.region-max-size",
  "coprocessor.region-split-keys",
  "coprocessor.region-max-keys",
];

export function sampleConfig(): string {
  const values = { ...defaults(), ...Object.fromEntries(DERIVED.map((key) => [key, ""])) };
  return `# An empty string selects the default.\n${stringify(nested(values)).trim()}\n`;
}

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
