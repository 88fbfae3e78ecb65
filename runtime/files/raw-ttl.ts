/**
 * Whether the raw values of a directory carry the time at which they expire. Their bytes do not
 * say, and a store that were told otherwise would take data for that time, and delete values: so an
 * empty file, made before the first write, stands for it. Another one marks API version 2.
 */
import { closeSync, existsSync, fsyncSync, openSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import { fileNumber } from "../../engine/storage/files.ts";
import { type Directory, nameOf, pathOf } from "./directory.ts";
import { listFiles } from "./reader.ts";

const MARK = "raw-ttl";
const API_V2_MARK = "api-v2";

/** One line that says what is wrong where `enabled` is not what the data were written with. */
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
  const changed = openSync(pathOf(directory), "r");
  fsyncSync(changed);
  closeSync(changed);
  return true;
}
