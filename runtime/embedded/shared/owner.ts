/**
 * Becomes the owner of a shared database. The lock of the database's own directory elects the owner
 * among the processes that share it. The locks of its two folders protect the files, as always.
 */
import { lockDirectory, probeLocks } from "../../files/lock.ts";
import { isInUse, withPermissionProblem } from "../directory.ts";
import { type NodesOptions, startNodes } from "../nodes.ts";
import { Listener } from "./listener.ts";
import type { Role } from "./transport.ts";

export interface InUse {
  /** Names the holder of the lock. */
  readonly detail: string;
  /** Whether the holder shares the database. */
  readonly isShared: boolean;
}

/**
 * Throws if the database cannot be opened. `seen` collects the sockets of other candidates over the
 * attempts of one election.
 */
export async function becomeOwner(options: NodesOptions, seen: Set<string>): Promise<Role | InUse> {
  const { directory } = options;
  const probes = await probeLocks(directory);
  // A new socket is most likely a candidate's. Probing it would block the thread and the election.
  const assumeHeld = (name: string): true | undefined => {
    if (seen.has(name)) return undefined;
    seen.add(name);
    return true;
  };
  const locked = lockDirectory(directory, { get: (name) => probes.get(name) ?? assumeHeld(name) });
  if (!locked.ok) return { detail: locked.detail, isShared: true };
  seen.clear();
  const listener = new Listener(locked.pinned, options);
  const release = (): void => {
    listener.close();
    locked.lock.release();
  };
  try {
    if (!listener.listen()) throw new Error("no Unix socket can be created in it");
    const nodes = await startNodes({ ...options, guests: listener });
    if (typeof nodes !== "string") {
      const { transport, direct } = nodes;
      return { transport, direct, stop: () => nodes.stop().finally(release) };
    }
    if (!isInUse(nodes)) throw new Error(withPermissionProblem(directory, nodes));
    release();
    return { detail: nodes, isShared: false };
  } catch (error) {
    release();
    throw error;
  }
}
