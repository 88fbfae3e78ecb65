/**
 * The modes of new files and directories that hold data or logs. They belong to their owner alone,
 * unless they are made in a directory that a group was given to share. The umask applies on top.
 */
import { existsSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";

/** What `stat` says of a directory. */
export interface DirectoryStats {
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
}

export interface DirectoryAccess extends DirectoryStats {
  readonly path: string;
}

const SET_GROUP_ID = 0o2000;
const GROUP = 0o070;

export const accessOf = (
  path: string,
  { mode, uid, gid }: DirectoryStats = statSync(path),
): DirectoryAccess => ({ path, mode, uid, gid });

/**
 * The rights of the directory's group, if somebody has chosen them, and otherwise 0. Modes such as
 * 755 and 1777 single out no group. Nor does a home directory, to which systems give the mode 750:
 * on macOS, its group has all users.
 */
function sharedRights({ path, mode }: DirectoryAccess): number {
  const beyondOthers = mode & GROUP & ~(mode << 3);
  const isHome = resolve(path) === resolve(process.env["HOME"] || "/");
  const isGiven = (mode & SET_GROUP_ID) !== 0 || (beyondOthers !== 0 && !isHome);
  return isGiven ? mode & GROUP : 0;
}

export const fileModeIn = (directory: DirectoryAccess): number =>
  0o600 | (sharedRights(directory) & 0o060);

export const directoryModeIn = (parent: DirectoryAccess): number => 0o700 | sharedRights(parent);

/**
 * To whom a new entry must be given, if to anybody. What root creates goes to the owner of the
 * directory, as in SQLite. In a shared directory it goes to the group, unless the system does that.
 */
export function heirIn(
  directory: DirectoryAccess,
): readonly [uid: number, gid: number] | undefined {
  const { mode, uid, gid } = directory;
  if (process.geteuid?.() === 0 && uid !== 0) return [uid, gid];
  const hasOtherGroup = (mode & SET_GROUP_ID) === 0 && gid !== process.getegid?.();
  return hasOtherGroup && sharedRights(directory) !== 0 ? [-1, gid] : undefined;
}

/** The mode with which to create the file `path`. */
export function createMode(path: string): number {
  try {
    return fileModeIn(accessOf(dirname(path)));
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
  return found === undefined ? 0o700 : directoryModeIn(accessOf(parent, found));
}
