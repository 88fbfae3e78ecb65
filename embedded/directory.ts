/** The directory of an embedded database: the data directories of one member and of one store. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { hideFiles } from "../runtime/files/git-ignore.ts";
import { CLAIM_PREFIX } from "../runtime/files/lock.ts";
import { PLACEHOLDER_FILE } from "../runtime/files/placeholder.ts";
import { problemOf } from "../runtime/problem.ts";
import { isFileBrowserEntry, withSlashes } from "../runtime/system.ts";

export const MEMBER_DIRECTORY = "pd";
export const STORE_DIRECTORY = "store";
/** Holds both while a restore or a large import fills them. */
export const RESTORE_DIRECTORY = "restoring";

/**
 * Entries that say nothing about the data. A node creates the placeholder before its log, and a new
 * file system has `lost+found` from the start.
 */
const IGNORED = [PLACEHOLDER_FILE, "lost+found"];

/** The entries except ignored ones, locks, and what version control and file browsers leave. */
export const entriesOf = (directory: string): readonly string[] =>
  readdirSync(directory).filter(
    (name) =>
      !name.startsWith(".") &&
      !name.startsWith(CLAIM_PREFIX) &&
      !IGNORED.includes(name) &&
      !isFileBrowserEntry(name),
  );

/** Hides the locks of a new database. Its two folders hide their own files. */
export const hideDatabase = (directory: string): void =>
  hideFiles(directory, [], (name) => name === MEMBER_DIRECTORY || name === STORE_DIRECTORY);

/** Why this user cannot tell whether `directory` holds a database, if so. */
export function accessProblem(directory: string): string | undefined {
  try {
    statSync(join(directory, STORE_DIRECTORY));
    return undefined;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "EACCES" && code !== "EPERM") return undefined;
    return `cannot read ${directory}: ${problemOf(error)} (run this as the directory's owner, or give your group access to it)`;
  }
}

const SHARING_ADVICE =
  "If that is a server, use connectTxn. To share an embedded database, every process must open it " +
  "with { shared: true }: see rutile/docs/build/embedded.md#several-processes";

export const isInUse = (problem: string): boolean => problem.includes(" is in use by ");

export const withSharingAdvice = (problem: string): string =>
  isInUse(problem) ? `${problem}. ${SHARING_ADVICE}` : problem;

/**
 * Why `directory` can neither be opened nor, if `mayCreate`, become a database. Changes nothing.
 */
export function layoutProblem(directory: string, mayCreate: boolean): string | undefined {
  const absent = mayCreate
    ? undefined
    : `${directory} holds no embedded database, and an open with readOnly or create: false creates none`;
  try {
    const names = entriesOf(directory);
    if (names.includes(RESTORE_DIRECTORY) && !names.includes(STORE_DIRECTORY))
      return `an import or a restore into ${directory} has not finished; if it was interrupted, repeat it`;
    const folders = [MEMBER_DIRECTORY, STORE_DIRECTORY];
    const other = names.find((name) => !folders.includes(name));
    const missing = folders.find((name) => !names.includes(name));
    const files = folders.flatMap((name) =>
      names.includes(name) ? entriesOf(join(directory, name)).map((file) => join(name, file)) : [],
    );
    // Both directories exist before either has a log.
    if (files.some((file) => /\/log-[0-9a-f]+$/.test(withSlashes(file))))
      return missing && `the database in ${directory} lacks its directory "${missing}"`;
    const foreign = other ?? files[0];
    if (foreign === undefined) return absent;
    return `${directory} is neither empty nor an embedded database: it holds ${JSON.stringify(foreign)}`;
  } catch (error) {
    const { code, path = directory } = error as NodeJS.ErrnoException;
    if (code === "ENOENT") return absent;
    if (code === "ENOTDIR") return `${path} is not a directory`;
    return `cannot read ${path}: ${problemOf(error)}`;
  }
}
