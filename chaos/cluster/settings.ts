/** What the user chooses about the clusters, and the configuration files that follow from it. */
import { readFileSync, statfsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { parse, stringify, type TomlTable } from "smol-toml";
import { memorySetting } from "../../playground/playground.ts";
import { checkTidbBinary } from "../../playground/tidb.ts";
import { loadFile } from "../../server/config/file.ts";
import { preAllocProblem } from "../../server/config/keyspaces.ts";
import { TIKV_SCHEMA } from "../../server/config/tikv-schema.ts";
import { TIKV_UPSTREAM } from "../../server/config/upstream.ts";
import { RunFailure } from "../failure.ts";
import { decodeText } from "../../runtime/text-file.ts";

/** The values of `--pd-port`, `--config`, `--keyspace`, `--tidb` and `--tidb-port`. */
export interface ClusterFlags {
  readonly pdPort?: number | undefined;
  readonly config?: string | undefined;
  readonly keyspace?: readonly string[] | undefined;
  readonly tidb?: string | undefined;
  readonly tidbPort?: number | undefined;
}

export interface Settings {
  /** The absolute path of `tidb-server`, if each run starts one. */
  readonly tidb: string | undefined;
  readonly tidbPort: number | undefined;
  readonly pdPort: number | undefined;
  /** PD creates these keyspaces, and the stores use API version 2. */
  readonly keyspaces: readonly string[] | undefined;
  /** The content of the user's file for the stores. */
  readonly store: TomlTable;
  /** The stores refuse writes while less space is free. */
  readonly reserveBytes: number;
}

/** A store's own default is 256 MiB, which a container's temporary directory may not have. */
const RESERVE_BYTES = 1 << 20;
/** A store may have seen less free space than is measured here a moment later. */
const SPACE_MARGIN_BYTES = 1 << 20;
const TLS_KEYS = ["security.ca-path", "security.cert-path", "security.key-path"] as const;

export const DEFAULT_SETTINGS: Settings = {
  tidb: undefined,
  tidbPort: undefined,
  pdPort: undefined,
  keyspaces: undefined,
  store: {},
  reserveBytes: RESERVE_BYTES,
};

/** Reads the user's file once, so that all runs have the same settings. */
export function readSettings(flags: ClusterFlags): Settings {
  const { pdPort, config, keyspace: keyspaces, tidbPort } = flags;
  const tidb = flags.tidb === undefined ? undefined : resolve(flags.tidb);
  const problem = preAllocProblem(keyspaces, "--keyspace") ?? (tidb && checkTidbBinary(tidb));
  if (problem !== undefined) throw new RunFailure(problem);
  if (config === undefined) return { ...DEFAULT_SETTINGS, pdPort, keyspaces, tidb, tidbPort };
  const loaded = loadFile(config, TIKV_SCHEMA, TIKV_UPSTREAM);
  if (!loaded.ok) throw new RunFailure(loaded.detail);
  const { values } = loaded;
  const tlsKey = TLS_KEYS.find((key) => values[key] !== undefined);
  if (tlsKey !== undefined)
    throw new RunFailure(`rutile chaos has no TLS, so remove ${tlsKey} from ${config}`);
  if (keyspaces !== undefined && values["storage.api-version"] === 1)
    throw new RunFailure(`--keyspace needs storage.api-version = 2, but ${config} has 1`);
  const store = parse(decodeText(readFileSync(config)), { integersAsBigInt: "asNeeded" });
  const reserveBytes = values["storage.reserve-space"] ?? RESERVE_BYTES;
  return { pdPort, keyspaces, tidb, tidbPort, store, reserveBytes };
}

/** The file for each of `stores` stores. The user's keys override the defaults. */
export function storeConfig({ store, keyspaces, reserveBytes }: Settings, stores: number): string {
  const storage = {
    ...(keyspaces !== undefined && { "api-version": 2 }),
    ...(store["storage"] as TomlTable | undefined),
    "reserve-space": reserveBytes,
  };
  return stringify({ ...parse(memorySetting(stores)), ...store, storage });
}

export const hasKeyspaces = ({ keyspaces, store }: Settings): boolean =>
  keyspaces !== undefined || (store["storage"] as TomlTable | undefined)?.["api-version"] === 2;

export const memberConfig = ({ keyspaces }: Settings): string =>
  keyspaces === undefined ? "" : stringify({ keyspace: { "pre-alloc": [...keyspaces] } });

/** Says why stores in `directory` may refuse writes now, if they may. */
export function spaceProblem(directory: string, { reserveBytes }: Settings): string | undefined {
  const { bavail, bsize } = statfsSync(dirname(directory));
  const neededBytes = reserveBytes + SPACE_MARGIN_BYTES;
  if (bavail * bsize >= neededBytes) return undefined;
  const needed = `${Math.ceil(neededBytes / 2 ** 20)} MiB`;
  return `the stores lacked space: less than ${needed} were free in ${dirname(directory)}. Free some, or set TMPDIR to another disk`;
}
