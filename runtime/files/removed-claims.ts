/**
 * Finds a holder of a directory lock whose entries a user has removed. Linux lists each socket
 * under the name to which it was bound, which has the holder's claim, and shows the removed files
 * that a process has open. That works for processes of the same user and container, also if they
 * are suspended. Against all others, the holder protects the files itself (`lock-keeper.ts`).
 */
import {
  existsSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  statSync,
} from "node:fs";
import { join } from "node:path";
import { type Claim, claimOf, isAlive } from "./claims.ts";

const BOUND_NAME = /\/(lock\.[0-9a-z]+\.\d+\.\d+)\.[0-9a-f]{8}(i\w+)?$/gm;

/**
 * Ends the name to which a socket is bound, so that the holders of other directories need not be
 * examined. Releases up to 0.11.0 have no tag.
 */
export const directoryTag = (directory: string): string =>
  `i${statSync(directory, { bigint: true }).ino.toString(36)}`;

export function removedClaim(directory: string): Claim | undefined {
  try {
    const sockets = readFileSync("/proc/net/unix", "latin1");
    const own = directoryTag(directory);
    const names = [...sockets.matchAll(BOUND_NAME)].flatMap(([, name, tag = own]) =>
      tag === own ? name! : [],
    );
    for (const name of new Set(names)) {
      const claim = claimOf(name)!;
      if (existsSync(join(directory, name)) || !isAlive(claim)) continue;
      if (openPaths(claim.pid).includes(`${join(realpathSync.native(directory), name)} (deleted)`))
        return claim;
    }
  } catch {
    // Not every system shows sockets.
  }
  return undefined;
}

function openPaths(pid: number): readonly string[] {
  const descriptors = `/proc/${pid}/fd`;
  return orNone(() => readdirSync(descriptors)).flatMap((fd) =>
    orNone(() => [readlinkSync(join(descriptors, fd))]),
  );
}

/** The process may be another user's, and may close a file or end at any time. */
function orNone(list: () => readonly string[]): readonly string[] {
  try {
    return list();
  } catch {
    return [];
  }
}
