/** The settings that a store uses, defaults included, under the keys of its configuration file. */
import { DEFAULT_LOAD } from "../../engine/store/defaults.ts";
import type { StoreConfig } from "../../engine/store/index.ts";
import { formatAddress } from "../../runtime/network/address.ts";
import { brSettings } from "./br.ts";
import type { Kind } from "./kinds.ts";
import { nameOfCodec } from "./lsm.ts";
import { DEFAULT_TICK_MS } from "./store.ts";
import { TIKV_SCHEMA, TIKV_SETTINGS } from "./tikv-schema.ts";
import type { TikvFile } from "./tikv-schema.ts";
import type { TikvSettings } from "./tikv.ts";
import { defaultsOf, fieldValue, type Setting } from "./setting.ts";

type KeyValues = { readonly [K in keyof TikvFile]?: unknown };
type Table = Readonly<Record<string, unknown>>;
type Units = readonly (readonly [name: string, factor: number])[];

const SIZES: Units = [
  ["GiB", 2 ** 30],
  ["MiB", 2 ** 20],
  ["KiB", 2 ** 10],
];
const DURATIONS: Units = [
  ["h", 3_600_000],
  ["m", 60_000],
  ["s", 1000],
];
const KINDS: ReadonlyMap<string, Kind> = new Map(Object.entries(TIKV_SCHEMA));
const DEFAULTS: Table = defaultsOf(TIKV_SETTINGS);

/** The values by dotted key, written as in a file. A key without a default appears if it is set. */
export function effectiveValues(settings: TikvSettings, config: StoreConfig): Table {
  const { "log-level": _, "log-file": __, ...file } = settings.file;
  const values: Record<string, unknown> = { ...file };
  const computed: Table = { ...flagValues(settings, config), ...convertedValues(settings, config) };
  for (const [key, setting] of Object.entries<Setting>(TIKV_SETTINGS)) {
    const value = computed[key] ?? fieldValue(config, setting) ?? values[key] ?? DEFAULTS[key];
    if (value !== undefined && setting.isReportedOnlyIfSet !== true) values[key] = value;
  }
  return Object.fromEntries(
    Object.entries(values).map(([key, value]) => [key, written(KINDS.get(key), value)]),
  );
}

/** Gives a size or a duration its unit. */
export function written(kind: Kind | undefined, value: unknown): unknown {
  if (typeof value !== "number" || (kind !== "size" && kind !== "duration")) return value;
  const unit = (kind === "size" ? SIZES : DURATIONS).find(
    ([, size]) => value > 0 && value % size === 0,
  );
  const [name, factor] = unit ?? [kind === "size" ? "B" : "ms", 1];
  return `${value / factor}${name}`;
}

/** The keys that a flag may override. */
const flagValues = (settings: TikvSettings, config: StoreConfig): KeyValues => ({
  "log.level": settings.logLevel,
  "log.file.filename": settings.logFile ?? "",
  "server.addr": formatAddress(settings.addr),
  "server.advertise-addr": config.address,
  "server.status-addr": formatAddress(settings.statusAddr),
  "server.advertise-status-addr": config.statusAddress,
  "server.labels": Object.fromEntries(config.labels.map(({ key, value }) => [key, value])),
  "pd.endpoints": settings.pdEndpoints,
  "storage.data-dir": settings.dataDir,
  "raftstore.capacity": config.capacityBytes,
});

/** The keys whose values the store holds in another form. */
function convertedValues(settings: TikvSettings, config: StoreConfig): KeyValues {
  const { region, resolveMs, load = DEFAULT_LOAD } = config;
  const { lsm } = config.storage;
  const tickMs = settings.file["raftstore.raft-base-tick-interval"] ?? DEFAULT_TICK_MS;
  return {
    "log.file.max-size": settings.logRotation.maxBytes / 2 ** 20,
    "security.encryption.data-encryption-method": settings.encryption.method,
    "resolved-ts.enable": resolveMs > 0,
    "split.detect-times": load.detectMs / 1000,
    "raftstore.raft-heartbeat-ticks": region.raft.heartbeatMs / tickMs,
    "raftstore.raft-election-timeout-ticks": region.raft.electionMs / tickMs,
    "rocksdb.defaultcf.bottommost-level-compression": nameOfCodec(lsm.codecs.at(-1)!),
    "rocksdb.defaultcf.compression-per-level": lsm.codecs.map(nameOfCodec),
    "backup.sst-max-size": brSettings(settings.file).fileBytes,
  };
}
