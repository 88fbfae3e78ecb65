/**
 * Keeps two processes out of one data directory. On Linux Node has no flock, so a process creates
 * two entries there. Neither needs a data block, so locking works on a full disk.
 *
 * ```
 * lock.<boot>.<pid>.<start>.<random>   a listening socket: holds across containers
 * lock.<boot>.<pid>.<start>            an empty claim file: for release 0.1.0, and for file
 *                                      systems without sockets
 * ```
 *
 * `boot` is the machine's boot id and `start` the process's start time in ticks since boot, so
 * neither kill -9 nor a reused process id blocks a restart. A process creates its entry before it
 * looks for others: of two that start at once, at least one is refused.
 *
 * On macOS and Windows the only entry is `lock.0.<pid>.<random>`, a claim that the kernel has
 * locked. Where it cannot, a process creates the entries above, which then hold while its id is in
 * use.
 *
 * A user may remove the entries: see `removed-claims.ts` and `lock-keeper.ts`.
 *
 * The lock holds on one machine only. See docs/operate/operations.md for claims without a socket.
 */
import { randomBytes, randomInt } from "node:crypto";
import {
  closeSync,
  existsSync,
  fstatSync,
  openSync,
  readdirSync,
  statSync,
  unlinkSync,
} from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isMainThread } from "node:worker_threads";
import {
  type Claim,
  claimOf,
  hasOpen,
  isAlive,
  isSuspended,
  nameOf,
  ownClaim,
  predatesContainer,
  processesOf,
  startOf,
} from "./claims.ts";
import {
  isLockRemoved,
  isReachable,
  pathOf,
  type PinnedDirectory,
  pinDirectory,
} from "./directory.ts";
import { isListening, listenIn, probeSocket } from "./lock-socket.ts";
import { createLocked, isLocked, removeUnlocked } from "./lock-file.ts";
import { directoryTag, removedClaim } from "./removed-claims.ts";
import { OPEN_LOCKS, REFUSAL_PROVES_NO_LISTENER } from "../system.ts";

export { CLAIM_PREFIX, statOf } from "./claims.ts";

const ENDING_THREAD_MS = 10_000;

export type LockResult =
  /** `pinned` is valid until the lock is released. */
  | { readonly ok: true; readonly lock: Lock; readonly pinned: PinnedDirectory }
  /** `detail` is a sentence naming the directory and its holder. */
  | { readonly ok: false; readonly detail: string };

export interface Lock {
  /** Unlocks the directory. */
  release(): void;
  /**
   * Locks the directory again after its entries were removed. Returns the holder that prevents it.
   * Another process may have held the lock in between.
   */
  restore(): string | undefined;
}

/** Whether the lock sockets of a directory had a holder a moment ago, by name. */
export type Probes = Pick<ReadonlyMap<string, boolean>, "get">;

/** Spares `lockDirectory` its child processes. It reports any error itself. */
export async function probeLocks(directory: string): Promise<Probes> {
  const probes = new Map<string, boolean>();
  try {
    const names = readdirSync(directory);
    for (const name of names) {
      // Without its claim, a socket may be between bind and listen.
      const claim = claimOf(claimNameOf(name));
      if (claim === undefined || !names.includes(claimNameOf(name))) continue;
      const listens = await probeSocket(directory, name);
      probes.set(name, listens);
      if (!listens) probes.set(name, await mayStillWrite(join(directory, name), claim));
    }
  } catch {
    // The directory may not exist yet, and not every system shows open files.
  }
  return probes;
}

/**
 * A thread that is ended closes its socket first, then waits for its writes in the thread pool,
 * and closes its claim last. Without `trackUnmanagedFds` it never does, so the wait has a limit.
 * No wait helps while its process is suspended.
 */
async function mayStillWrite(socket: string, claim: Claim): Promise<boolean> {
  if (!isAlive(claim)) return false;
  const file = statSync(claimNameOf(socket));
  const deadline = performance.now() + ENDING_THREAD_MS;
  while (hasOpen(claim.pid, file) && performance.now() < deadline) {
    // Another thread of that process has taken the lock, and its claim has the same name.
    if (!existsSync(socket)) return false;
    if (isSuspended(claim.pid)) return true;
    await sleep(10);
  }
  return false;
}

/** The directories that this thread has locked, by the name of their socket. */
const ownSockets = new Map<string, PinnedDirectory>();

/**
 * Lets an exit leave no socket behind, at which a copy of the directory would fail. The claims hold
 * until the process has ended. A worker thread's socket must stay, to show that its claim is stale.
 * So must that of a claim without a start time, which a reused process id would make valid again.
 */
export function removeSocketsAtExit(): void {
  if (isMainThread && ownSockets.size > 0 && startOf(process.pid) !== undefined)
    process.off("exit", removeOwnSockets).on("exit", removeOwnSockets);
}

function removeOwnSockets(): void {
  for (const [socket, pinned] of ownSockets) {
    try {
      if (isReachable(pinned)) unlinkSync(join(pathOf(pinned), socket));
    } catch {
      // The next process removes it, as after a crash.
    }
  }
}

/** Claims the directory at `path`, which must exist, for this thread. */
export function lockDirectory(path: string, probes?: Probes): LockResult {
  const pinned = pinDirectory(path);
  const own = ownClaim();
  const socketName = (): string => `${own}.${randomBytes(4).toString("hex")}`;
  const socket = socketName();
  let closeSocket: (() => void) | undefined;
  let claimFd: number | undefined;
  const lockedClaim = nameOf({ boot: "0", pid: process.pid, start: String(randomInt(1, 2 ** 48)) });
  let lockedFd: number | undefined;
  let isReleased = false;
  ownSockets.set(socket, pinned);
  const removeEntries = (): void => {
    if (lockedFd !== undefined) closeSync(lockedFd);
    // Otherwise the entries stay, as after a crash.
    if (isReachable(pinned)) {
      if (lockedFd !== undefined) removeUnlocked(join(pathOf(pinned), lockedClaim));
      if (claimFd !== undefined && !isUnlinked(claimFd)) removeStale(join(pathOf(pinned), own));
      if (closeSocket !== undefined) removeStale(join(pathOf(pinned), socket));
    }
    closeSocket?.();
    if (claimFd !== undefined) closeSync(claimFd);
    lockedFd = claimFd = closeSocket = undefined;
  };
  const release = (): void => {
    if (isReleased) return;
    isReleased = true;
    ownSockets.delete(socket);
    if (ownSockets.size === 0) process.off("exit", removeOwnSockets);
    removeEntries();
    closeSync(pinned.fd);
  };
  const findHolder = (directory: string, known?: Probes): string | undefined => {
    const removed = holderWithoutEntries(directory);
    if (removed !== undefined) return removed;
    lockedFd = createLocked(join(directory, lockedClaim));
    if (lockedFd === undefined)
      closeSocket = listenIn(directory, socketName() + directoryTag(directory), socket);
    const listener = socketHolder(directory, socket, removeStale, known);
    if (listener !== undefined) return listener;
    if (lockedFd !== undefined) {
      const holder = claimHolder(directory, (name) => name === lockedClaim, removeUnlocked);
      // Another process may have taken the claim for stale between its creation and its lock.
      return holder ?? (existsSync(join(directory, lockedClaim)) ? undefined : "another process");
    }
    // Another process took the socket for stale between bind and listen.
    if (closeSocket !== undefined && !existsSync(join(directory, socket))) return "another process";
    const hasSockets = closeSocket !== undefined;
    const earlier = claimHolder(directory, (name) => name !== own, removeStale, hasSockets);
    if (earlier !== undefined) return earlier;
    claimFd = openSync(join(directory, own), "wx", 0o644);
    return claimHolder(directory, (name) => name === own, removeStale, hasSockets);
  };
  try {
    const holder = findHolder(pathOf(pinned), probes);
    if (holder !== undefined) {
      release();
      return { ok: false, detail: inUse(path, holder) };
    }
    const lockEntry =
      lockedFd === undefined ? (closeSocket === undefined ? own : socket) : lockedClaim;
    const locked = { ...pinned, lockEntry };
    const restore = (): string | undefined => {
      removeEntries();
      const other = findHolder(pathOf(pinned));
      if (other === undefined && !isLockRemoved(locked)) return undefined;
      removeEntries();
      return other ?? "another process";
    };
    return { ok: true, lock: { release, restore }, pinned: locked };
  } catch (error) {
    if (error instanceof Error && pinned.follows)
      error.message = error.message.replaceAll(pathOf(pinned), () => path);
    release();
    throw error;
  }
}

/** The error message of `lockDirectory` if the directory is locked. Changes nothing. */
export function useOf(path: string, probes?: Probes): string | undefined {
  const stale = new Set<string>();
  const note = (entry: string): void => void stale.add(entry);
  const holder =
    holderWithoutEntries(path) ??
    socketHolder(path, undefined, note, probes) ??
    claimHolder(path, (name) => stale.has(join(path, name)), note, true);
  return holder && inUse(path, holder);
}

const inUse = (path: string, holder: string): string =>
  `the data directory ${path} is in use by ${holder}`;

function holderWithoutEntries(directory: string): string | undefined {
  const claim = removedClaim(directory);
  if (claim === undefined) return undefined;
  const which = claim.pid === process.pid ? "this" : "another";
  return `${which} process, ${claim.pid} (removing its files lock.* does not end its lock)`;
}

/** The name of such a claim may belong to another thread of this process by now. */
function isUnlinked(fd: number): boolean {
  try {
    return fstatSync(fd).nlink === 0;
  } catch {
    return false;
  }
}

/** Describes a process that listens in the directory. `onStale` gets the entries of ended ones. */
function socketHolder(
  directory: string,
  own: string | undefined,
  onStale: (path: string) => void,
  probes?: Probes,
): string | undefined {
  for (const name of readdirSync(directory)) {
    const claimName = claimNameOf(name);
    const claim = name === own ? undefined : claimOf(claimName);
    if (claim === undefined) continue;
    const holder = (): string => describeHolder(claim, join(directory, claimName));
    if (!REFUSAL_PROVES_NO_LISTENER && isAlive(claim)) return holder();
    if (probes?.get(name) ?? isListening(directory, name)) return holder();
    onStale(join(directory, claimName));
    onStale(join(directory, name));
  }
  return undefined;
}

const claimNameOf = (socket: string): string => socket.slice(0, socket.lastIndexOf("."));

/**
 * The same for claims without a socket. If the file system `hasSockets`, such a claim's process has
 * begun to exit, and keeps it open until it has ended. Otherwise it may run release 0.2.0, which
 * closes its claim.
 */
function claimHolder(
  directory: string,
  isSkipped: (name: string) => boolean,
  onStale: (path: string) => void,
  hasSockets: boolean = false,
): string | undefined {
  for (const name of readdirSync(directory)) {
    const claim = isSkipped(name) ? undefined : claimOf(name);
    if (claim === undefined) continue;
    const path = join(directory, name);
    const holder = describeHolder(claim, path);
    const locked = wasLocked(claim) ? isLocked(path) : undefined;
    if (locked ?? processesOf(claim).some((pid) => !hasSockets || mayHold(pid, path)))
      return holder;
    // Only release 0.1.0 writes text into its claim.
    if (predatesContainer(claim) && (statSync(path, { throwIfNoEntry: false })?.size ?? 0) > 0) {
      return `${holder} of release 0.1.0 outside this container; if it has ended, remove that file`;
    }
    onStale(path);
  }
  return undefined;
}

/** Whether the kernel had locked the claim. On those systems all others have the start time 0. */
const wasLocked = ({ boot, start }: Claim): boolean =>
  OPEN_LOCKS !== undefined && boot === "0" && start !== "0";

function describeHolder(claim: Claim, path: string): string {
  const [{ pid }, name] = [claim, nameOf(claim)];
  const isOwn = wasLocked(claim) ? pid === process.pid : name === ownClaim() && mayHold(pid, path);
  return isOwn ? `this process, ${pid}` : `another process, ${pid} (claim ${name})`;
}

/**
 * Processes in two containers can have the same id and start time, and so the same claim. False if
 * this one does not have the claim open. Release 0.1.0 closes its claim, which alone is not empty.
 */
function mayHold(pid: number, claim: string): boolean {
  try {
    const file = statSync(claim);
    return file.size > 0 || hasOpen(pid, file);
  } catch {
    return true;
  }
}

function removeStale(path: string): void {
  try {
    unlinkSync(path);
  } catch (error) {
    // Another process has removed it.
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
}
