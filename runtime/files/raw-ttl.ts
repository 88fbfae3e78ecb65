/**
 * Marker files for `storage.enable-ttl` and API version 2, created before the first write. Raw
 * values do not show whether they end with an expiry time, so a store with the wrong setting would
 * misread and delete them.
 */
import { closeSync, existsSync, openSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import { fileNumber } from "../../engine/storage/files.ts";
import { type Directory, nameOf, pathOf, syncEntries } from "./directory.ts";
import { listFiles } from "./reader.ts";

const MARK = "raw-ttl";
const API_V2_MARK = "api-v2";

/** An error message if `enabled` differs from the setting with which the data was written. */
export function ttlProblem(directory: Directory, enabled: boolean): string | undefined {
  if (setMark(directory, MARK, enabled)) return undefined;
  const way = enabled ? "without it, as they lack a file" : "with it, as its file";
  return `storage.enable-ttl must be ${!enabled}: the data in ${nameOf(directory)} were written ${way} ${MARK} says`;
}

/** The same for `storage.api-version`. */
export function apiVersionProblem(directory: Directory, isV2: boolean): string | undefined {
  if (setMark(directory, API_V2_MARK, isV2)) return undefined;
  const [set, written] = isV2 ? [2, 1] : [1, 2];
  return `API version mismatch: storage.api-version is ${set}, but ${nameOf(directory)} was written with ${written}`;
}

export const isApiV2Directory = (directory: string): boolean =>
  existsSync(join(directory, API_V2_MARK));

/** False if the directory has data, and the mark would have to change. */
function setMark(directory: Directory, mark: string, wanted: boolean): boolean {
  const path = join(pathOf(directory), mark);
  const written = existsSync(path);
  if (written === wanted) return true;
  if (listFiles(directory).some((file) => fileNumber("log", file) !== undefined)) return false;
  if (written) unlinkSync(path);
  else closeSync(openSync(path, "w"));
  syncEntries(directory);
  return true;
}
