/** The permissions that a process needs to become the owner of a shared database. */
import { accessSync, constants, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { describeFailure } from "../../engine/storage/disk.ts";
import { fileNumber } from "../../engine/storage/files.ts";
import { denialOf } from "../../runtime/files/denials.ts";
import { CLAIM_PREFIX } from "../../runtime/files/lock.ts";
import { MEMBER_DIRECTORY, STORE_DIRECTORY } from "../directory.ts";

const { R_OK, W_OK, X_OK } = constants;
const STICKY = 0o1000;

export const isDenial = (error: unknown): boolean => denialOf(error) !== undefined;

/** Whether the message of a failed start names a missing permission as its cause. */
export const namesDenial = (problem: string): boolean =>
  (["permission_denied", "read_only"] as const).some((one) =>
    problem.includes(describeFailure(one)),
  );

/** Names a file or folder that would keep this process from taking over, if there is one. */
export function takeoverDenial(directory: string): string | undefined {
  const folders = [MEMBER_DIRECTORY, STORE_DIRECTORY].map((name) => join(directory, name));
  const path =
    [directory, ...folders].find((one) => isDenied(one, R_OK | W_OK | X_OK) || keepsEntries(one)) ??
    folders.flatMap(filesOf).find(({ file, mode }) => isDenied(file, mode))?.file;
  if (path === undefined) return undefined;
  return `permission denied for ${path}. Run all processes of the database as one user, or let their group write its files`;
}

/** Only the last log segment and the last manifest are appended to. */
function filesOf(folder: string): readonly { readonly file: string; readonly mode: number }[] {
  try {
    const names = readdirSync(folder)
      .filter((name) => !name.startsWith(CLAIM_PREFIX) && !name.startsWith("."))
      .sort((a, b) => (a < b ? -1 : 1));
    const written = (["log", "manifest"] as const).map((kind) =>
      names.findLast((name) => fileNumber(kind, name) !== undefined),
    );
    return names.map((name) => ({
      file: join(folder, name),
      mode: written.includes(name) ? R_OK | W_OK : R_OK,
    }));
  } catch {
    // Whoever opens the folder reports what is wrong with it.
    return [];
  }
}

function isDenied(path: string, mode: number): boolean {
  try {
    accessSync(path, mode);
    return false;
  } catch (error) {
    return isDenial(error);
  }
}

/** Whether this process may not remove what other users have left in the folder, such as locks. */
function keepsEntries(folder: string): boolean {
  const found = statSync(folder, { throwIfNoEntry: false });
  if (found === undefined || (found.mode & STICKY) === 0) return false;
  return ![0, found.uid].includes(process.geteuid?.() ?? 0);
}
