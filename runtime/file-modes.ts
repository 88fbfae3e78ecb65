/**
 * The modes of new files and directories that hold data or logs. They belong to their owner alone,
 * unless they are made in a directory that a group was given to share. The umask applies on top.
 */
import { existsSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";

/** What `stat` says of a directory. */
export interface DirectoryAccess {
  readonly mode: number;
  readonly gid: number;
}

const SET_GROUP_ID = 0o2000;
const GROUP = 0o070;
const GROUP_WRITE = 0o020;

/**
 * The rights of the directory's group, if somebody has chosen them, and otherwise 0. Modes such as
 * 755 and 1777 single out no group. Nor does a home directory of mode 750: on macOS, its group has
 * all users.
 */
function sharedRights({ mode, gid }: DirectoryAccess): number {
  const beyondOthers = mode & GROUP & ~(mode << 3);
  const isGiven =
    (mode & SET_GROUP_ID) !== 0 ||
    (beyondOthers & GROUP_WRITE) !== 0 ||
    (beyondOthers !== 0 && gid !== process.getegid?.());
  return isGiven ? mode & GROUP : 0;
}

export const fileModeIn = (directory: DirectoryAccess): number =>
  0o600 | (sharedRights(directory) & 0o060);

export const directoryModeIn = (parent: DirectoryAccess): number => 0o700 | sharedRights(parent);

/** Whether a new entry must be given to the directory's group, because the system does not. */
export const needsGroupOf = (directory: DirectoryAccess): boolean =>
  sharedRights(directory) !== 0 &&
  (directory.mode & SET_GROUP_ID) === 0 &&
  directory.gid !== process.getegid?.();

/** The mode with which to create the file `path`. */
export function createMode(path: string): number {
  try {
    return fileModeIn(statSync(dirname(path)));
  } catch {
    // The open reports it.
    return 0o600;
  }
}

/** The mode with which to create the directory `path`, and the missing ones above it. */
export function directoryMode(path: string): number {
  let parent = dirname(resolve(path));
  while (!existsSync(parent) && parent !== dirname(parent)) parent = dirname(parent);
  const found = statSync(parent, { throwIfNoEntry: false });
  return found === undefined ? 0o700 : directoryModeIn(found);
}
