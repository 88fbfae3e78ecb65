/**
 * Hides a new data directory from git, and from the tools that read its `.gitignore` when they scan
 * a project. The file names only the database's own files, so it hides none that a user adds.
 */
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { openDescriptor } from "../descriptor.ts";
import { isFileBrowserEntry } from "../system.ts";
import { CLAIM_PREFIX } from "./claims.ts";
import { leadsTo, pathOf, type PinnedDirectory } from "./directory.ts";
import { inheritOwner } from "../file-owner.ts";
import { PLACEHOLDER_FILE } from "./placeholder.ts";

export const GIT_IGNORE = ".gitignore";

const HEADING =
  "# Written by Rutile for a new data directory. It is not written again if you remove it.";
const LOCKS = ["*.[0-9]*.[0-9]*", "shared-[0-9]*", "draft-[0-9]*", "proof-*"].map(
  (rest) => CLAIM_PREFIX + rest,
);
const NUMBER = "[0-9]".repeat(16);
const NODE_FILES = [
  ...["log", "manifest", "table", "catalog"].map((kind) => `${kind}-${NUMBER}*`),
  "current-[0-9]*-[0-9]*",
  "key.dict",
  "key.dict.tmp",
  "raw-ttl",
  "api-v2",
  PLACEHOLDER_FILE,
  ".removed_*",
  ".linked_copy",
];
/** What a directory may hold that was prepared for a database. */
const NEUTRAL = new Set(["lost+found", ".gitkeep", ".keep"]);
/** What a node creates before its log, and the folders of a node's further stores. */
const NEW_NODE_ENTRY = /^(key\.dict|raw-ttl|api-v2|store-index-\d+)$/;

/** Does nothing once the node has a log. */
export const hideNodeFiles = (directory: PinnedDirectory): void =>
  hideFiles(pathOf(directory), NODE_FILES, (name) => NEW_NODE_ENTRY.test(name));

/**
 * Writes nothing into the working directory, or beside other entries than those that `isOwn`
 * accepts. Such a directory may be a project's root, whose `.gitignore` is the user's.
 */
export function hideFiles(
  directory: string,
  patterns: readonly string[],
  isOwn: (name: string) => boolean,
): void {
  const isExpected = (name: string): boolean =>
    isOwn(name) || name.startsWith(CLAIM_PREFIX) || NEUTRAL.has(name) || isFileBrowserEntry(name);
  const lines = [GIT_IGNORE, ...LOCKS, ...patterns].map((pattern) => `/${pattern}\n`);
  try {
    if (readdirSync(directory).every(isExpected) && !isWorkingDirectory(directory))
      writeNew(join(directory, GIT_IGNORE), `${HEADING}\n${lines.join("")}`);
  } catch {
    // The database works without it, and its own writes report a disk that is full or read-only.
  }
}

function isWorkingDirectory(directory: string): boolean {
  using file = openDescriptor(directory, "r");
  return leadsTo(".", file.fd);
}

function writeNew(path: string, text: string): void {
  using file = openDescriptor(path, "wx");
  try {
    writeFileSync(file.fd, text);
    inheritOwner(path);
  } catch (error) {
    rmSync(path);
    throw error;
  }
}
