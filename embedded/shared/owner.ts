/**
 * Becomes the owner of a shared database. The lock of the database's own directory elects the owner
 * among the processes that share it. The locks of its two folders protect the files, as always.
 */
import { describeRefusal } from "../../runtime/files/denials.ts";
import { lockDirectory, type LockResult, probeLocks } from "../../runtime/files/lock.ts";
import { isInUse } from "../directory.ts";
import { type NodesOptions, startNodes } from "../nodes.ts";
import { restoreEntries } from "./entries.ts";
import { Listener } from "./listener.ts";
import type { Obstacle, RoleEnd } from "./ownership.ts";
import { isDenial, namesDenial } from "./permissions.ts";
import type { Role } from "./transport.ts";

export interface Candidate {
  readonly isTool: boolean;
  /** Collects the sockets of other candidates over the attempts of one election. */
  readonly seen: Set<string>;
  /** Why the directory must not be opened, if so. It is asked while the directory is locked. */
  readonly problem: () => string | undefined;
}

/**
 * A tool also owns a directory in which it can create no socket. No application could share that
 * one, so there is nobody to hand over to.
 */
export async function becomeOwner(
  options: NodesOptions,
  candidate: Candidate,
): Promise<Role | Obstacle> {
  const { directory } = options;
  const { isTool } = candidate;
  let locked: LockResult;
  try {
    locked = await lock(directory, candidate.seen);
  } catch (error) {
    if (!isDenial(error)) throw error;
    if (isTool) return startOwner(options, undefined, () => undefined);
    return { type: "denied", detail: describeRefusal(error, directory) };
  }
  if (!locked.ok) return { type: "in_use", detail: locked.detail, isShared: true };
  candidate.seen.clear();
  let handOver: (() => void) | undefined;
  const wanted = new Promise<RoleEnd>((resolve) => {
    if (isTool) handOver = () => resolve({ type: "application_joined" });
  });
  const listener = new Listener(locked.pinned, options, handOver);
  let stopRestoring: (() => void) | undefined;
  const release = (): void => {
    stopRestoring?.();
    listener.close();
    locked.lock.release();
  };
  let owner: Role | Obstacle | undefined;
  try {
    const cause = candidate.problem();
    if (cause !== undefined) return { type: "failed", cause };
    if (listener.listen()) stopRestoring = restoreEntries(locked.pinned, locked.lock, listener);
    else if (!isTool) throw new Error("no Unix socket can be created in it");
    return (owner = await startOwner({ ...options, guests: listener }, wanted, release));
  } finally {
    if (owner === undefined || "type" in owner) release();
  }
}

async function lock(directory: string, seen: Set<string>): Promise<LockResult> {
  const probes = await probeLocks(directory);
  // A new socket is most likely a candidate's. Probing it would block the thread and the election.
  const assumeHeld = (name: string): true | undefined => {
    if (seen.has(name)) return undefined;
    seen.add(name);
    return true;
  };
  return lockDirectory(directory, { get: (name) => probes.get(name) ?? assumeHeld(name) });
}

async function startOwner(
  options: NodesOptions,
  wanted: Promise<RoleEnd> | undefined,
  release: () => void,
): Promise<Role | Obstacle> {
  const { promise: ended, resolve: end } = Promise.withResolvers<RoleEnd>();
  void wanted?.then(end);
  const nodes = await startNodes({ ...options, failed: (cause) => end({ type: "failed", cause }) });
  if (typeof nodes === "string") return obstacleOf(nodes);
  const { transport, direct } = nodes;
  return { transport, direct, ended, stop: () => nodes.stop().finally(release) };
}

function obstacleOf(problem: string): Obstacle {
  if (isInUse(problem)) return { type: "in_use", detail: problem, isShared: false };
  return namesDenial(problem)
    ? { type: "denied", detail: problem }
    : { type: "failed", cause: problem };
}
