/** The settings of BR's backups and restores. The threads and the file size are TiKV's keys. */
import { isAbsolute, resolve } from "node:path";
import { type BrConfig, DEFAULT_BR } from "../../backup/core/br/ports.ts";
import { allProblems } from "./bounds.ts";
import { type MemoryFile, memoryShares } from "../../runtime/memory.ts";
import { defaultsOf, type FileOf } from "./setting.ts";
import { BR_SETTINGS } from "./settings/services.ts";

type BrFile = FileOf<typeof BR_SETTINGS>;

const DEFAULTS = defaultsOf(BR_SETTINGS);

/** A place that BR may have the store read and write, with all that lies below it. */
export type AllowedStorage =
  | { readonly type: "local"; readonly path: string }
  | {
      readonly type: "s3";
      /** The endpoint, as `endpointOf` gives it. */
      readonly endpoint: string;
      readonly bucket: string;
      readonly prefix: string;
    };

export interface BrSettings extends BrConfig {
  readonly allowed: readonly AllowedStorage[];
}

export const brProblem = (file: BrFile): string | undefined =>
  allProblems(
    // The entry is not shown: a URL copied from BR's command line may hold a secret.
    (file["backup.allowed-storage"] ?? []).map((entry, i) =>
      parseAllowed(entry) === undefined
        ? `entry ${i + 1} of backup.allowed-storage must be an absolute path, or s3://BUCKET/PREFIX?endpoint=URL`
        : undefined,
    ),
  );

/** With the default sizes, a range of a backup fits BR's memory, or two of a restore. */
export function brSettings(file: BrFile & MemoryFile): BrSettings {
  const { bulk } = memoryShares(file);
  return {
    ...DEFAULT_BR,
    backupThreads: file["backup.num-threads"] ?? DEFAULTS["backup.num-threads"],
    importThreads: file["import.num-threads"] ?? DEFAULTS["import.num-threads"],
    fileBytes: file["backup.sst-max-size"] ?? Math.min(DEFAULT_BR.fileBytes, bulk / 4),
    chunkBytes: Math.min(DEFAULT_BR.chunkBytes, bulk / 16),
    verifyBytes: file["import.verify-backup-size"] ?? DEFAULTS["import.verify-backup-size"],
    allowed: (file["backup.allowed-storage"] ?? []).flatMap((entry) => parseAllowed(entry) ?? []),
  };
}

/** One spelling for each endpoint; undefined unless it is a plain HTTP or HTTPS URL. */
export function endpointOf(text: string): string | undefined {
  if (!URL.canParse(text)) return undefined;
  const { protocol, origin, pathname, href } = new URL(text);
  const isPlain = /^https?:$/.test(protocol) && href === origin + pathname;
  return isPlain ? href.replace(/\/+$/, "") : undefined;
}

export const trimSlashes = (prefix: string): string => prefix.replace(/^\/+|\/+$/g, "");

function parseAllowed(entry: string): AllowedStorage | undefined {
  const path = entry.replace(/^local:\/\//, "");
  if (isAbsolute(path)) return { type: "local", path: resolve(path) };
  const [, bucket, prefix = "", url = ""] =
    /^s3:\/\/([\w.-]+)(\/[^?]*)?\?endpoint=([^&]+)$/.exec(entry) ?? [];
  const endpoint = endpointOf(url);
  if (bucket === undefined || endpoint === undefined) return undefined;
  return { type: "s3", endpoint, bucket, prefix: trimSlashes(prefix) };
}
