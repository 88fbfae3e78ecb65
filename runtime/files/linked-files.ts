/**
 * A copy that consists of links, as `cp -al` makes it, shares its files with the original. So
 * before a node writes, it replaces each linked file that may change in place with a copy of its
 * own. Tables and older segments never change, and stay shared.
 */
import { closeSync, constants, copyFileSync, fsyncSync, lstatSync, openSync } from "node:fs";
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileNumber } from "../../engine/storage/files.ts";
import { isMarkerFile } from "../../engine/storage/marker.ts";
import { problemOf } from "../problem.ts";
import { denialOf } from "./denials.ts";
import { pathOf, type PinnedDirectory, syncEntries } from "./directory.ts";
import { createMode } from "../file-modes.ts";
import { inheritOwner } from "../file-owner.ts";
import { PLACEHOLDER_FILE } from "./placeholder.ts";
import { isDeviceError, listFiles } from "./reader.ts";

/** Names with an underscore are not listed as files of a store. */
const DRAFT = ".linked_copy";
/** A manifest is continued. The others may be unfinished, and are then written again. */
const CHANGING = /^(manifest-\d+(\.tmp)?|catalog-\d+|key\.dict\.tmp)$/;

/** The caller holds the lock. A crash leaves each file with its content. */
export function copyLinkedFiles(directory: PinnedDirectory): void {
  const path = pathOf(directory);
  const files = listFiles(directory);
  // Recovery removes a last segment without a header, and continues the one before it.
  const segments = files.filter((file) => fileNumber("log", file) !== undefined).slice(-2);
  const others = files.filter((file) => CHANGING.test(file) || isMarkerFile(file));
  const linked = [...segments, ...others].filter((file) => isLinked(join(path, file)));
  const draft = join(path, DRAFT);
  rmSync(draft, { force: true });
  if (isLinked(join(path, PLACEHOLDER_FILE))) rmSync(join(path, PLACEHOLDER_FILE));
  for (const file of linked) {
    try {
      replaceWithCopy(join(path, file), draft);
    } catch (error) {
      rmSync(draft, { force: true });
      if (denialOf(error) !== undefined) throw error;
      const problem = `${file} is linked to another directory, and cannot be copied`;
      throw new Error(`${problem}: ${problemOf(error).replaceAll(`${path}/`, "")}`, {
        cause: error,
      });
    }
  }
  if (linked.length > 0) syncEntries(directory);
}

function isLinked(path: string): boolean {
  try {
    const stats = lstatSync(path, { throwIfNoEntry: false });
    return stats !== undefined && (stats.isSymbolicLink() || (stats.isFile() && stats.nlink > 1));
  } catch (error) {
    // Recovery reports such a file if it needs it.
    if (isDeviceError(error)) return false;
    throw error;
  }
}

function replaceWithCopy(path: string, draft: string): void {
  // A marker is empty, and the target of a symbolic link to it may have been renamed since.
  if (isMarkerFile(basename(path)))
    writeFileSync(draft, "", { flag: "wx", mode: createMode(path) });
  else copyFileSync(path, draft, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);
  inheritOwner(draft);
  const fd = openSync(draft, "r+");
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
  renameSync(draft, path);
}
