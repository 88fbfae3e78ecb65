/**
 * Keeps two processes out of one data directory. Node has no flock, so a process creates two
 * entries there. Neither needs a data block, so locking works on a full disk.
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
 * The lock holds on one machine only. See docs/operate/operations.md for claims without a socket.
 */
import { randomBytes } from "node:crypto";
import {
  closeSync,
  existsSync,
  openSync,
  readFileSync,
  readdirSync,
  statSync,
  unlinkSync,
} from "node:fs";
import { join } from "node:path";
import { isListening, listenIn, probeSocket } from "./lock-socket.ts";

/** Names of claims start so; no other file of a store does. */
export const CLAIM_PREFIX = "lock.";

export type LockResult =
  | { readonly ok: true; readonly lock: Lock }
  /** `detail` is a sentence naming the directory and its holder. */
  | { readonly ok: false; readonly detail: string };

export interface Lock {
  /** Gives the directory back. */
  release(): void;
}

interface Claim {
  readonly boot: string;
  readonly pid: number;
  readonly start: string;
}

/** Whether the lock sockets of a directory had a listener a moment ago, by name. */
export type Probes = ReadonlyMap<string, boolean>;

/** Spares `lockDirectory` its child processes. It reports any error itself. */
export async function probeLocks(directory: string): Promise<Probes> {
  const probes = new Map<string, boolean>();
  try {
    const names = readdirSync(directory);
    for (const name of names) {
      // Without its claim, a socket may be between bind and listen.
      if (claimOf(claimNameOf(name)) !== undefined && names.includes(claimNameOf(name)))
        probes.set(name, await probeSocket(directory, name));
    }
  } catch {
    // The directory may not exist yet.
  }
  return probes;
}

/** Claims `directory`, which must exist, for this process. */
export function lockDirectory(directory: string, probes?: Probes): LockResult {
  const own = ownClaim();
  const socket = `${own}.${randomBytes(4).toString("hex")}`;
  const closeSocket = listenIn(directory, socket);
  let hasClaim = false;
  const release = (): void => {
    if (hasClaim) removeStale(join(directory, own));
    closeSocket?.();
  };
  const findHolder = (): string | undefined => {
    const listener = socketHolder(directory, socket, probes);
    if (listener !== undefined) return listener;
    // Another process took the socket for stale between bind and listen.
    if (closeSocket !== undefined && !existsSync(join(directory, socket))) return "another process";
    if (existsSync(join(directory, own))) return describeHolder(process.pid, own);
    closeSync(openSync(join(directory, own), "wx", 0o644));
    hasClaim = true;
    return claimHolder(directory, own);
  };
  try {
    const holder = findHolder();
    if (holder === undefined) return { ok: true, lock: { release } };
    release();
    return { ok: false, detail: `the data directory ${directory} is in use by ${holder}` };
  } catch (error) {
    release();
    throw error;
  }
}

/** Describes a process that listens in the directory. Removes the entries of ended ones. */
function socketHolder(directory: string, own: string, probes?: Probes): string | undefined {
  for (const name of readdirSync(directory)) {
    const claimName = claimNameOf(name);
    const claim = name === own ? undefined : claimOf(claimName);
    if (claim === undefined) continue;
    if (probes?.get(name) ?? isListening(directory, name))
      return describeHolder(claim.pid, claimName);
    removeStale(join(directory, claimName));
    removeStale(join(directory, name));
  }
  return undefined;
}

const claimNameOf = (socket: string): string => socket.slice(0, socket.lastIndexOf("."));

/** The same for claims without a socket. */
function claimHolder(directory: string, own: string): string | undefined {
  for (const name of readdirSync(directory)) {
    const claim = name === own ? undefined : claimOf(name);
    if (claim === undefined) continue;
    const path = join(directory, name);
    const holder = describeHolder(claim.pid, name);
    if (isAlive(claim) || isAliveInContainer(claim)) return holder;
    // Only release 0.1.0 writes text into its claim.
    if (predatesContainer(claim) && (statSync(path, { throwIfNoEntry: false })?.size ?? 0) > 0) {
      return `${holder} of release 0.1.0 outside this container; if it has ended, remove that file`;
    }
    removeStale(path);
  }
  return undefined;
}

const describeHolder = (pid: number, name: string): string =>
  name === ownClaim() ? `this process, ${pid}` : `another process, ${pid} (claim ${name})`;

const ownClaim = (): string =>
  nameOf({ boot: bootId(), pid: process.pid, start: startOf(process.pid) ?? "0" });

/** True if the process runs in a PID namespace below ours, where it has another id. */
function isAliveInContainer({ boot, pid, start }: Claim): boolean {
  if (boot !== bootId() || !existsSync("/proc/self")) return false;
  return readdirSync("/proc").some((name) => {
    if (!/^\d+$/.test(name) || startOf(Number(name)) !== start) return false;
    try {
      const status = readFileSync(`/proc/${name}/status`, "latin1");
      return /^NSpid:.*\s(\d+)$/m.exec(status)?.[1] === String(pid);
    } catch {
      return false;
    }
  });
}

/** True if the process started before our PID namespace did, so that we cannot see it. */
const predatesContainer = ({ boot, start }: Claim): boolean =>
  boot === bootId() && Number(start) < Number(startOf(1) ?? 0);

const nameOf = ({ boot, pid, start }: Claim): string => `${CLAIM_PREFIX}${boot}.${pid}.${start}`;

function claimOf(name: string): Claim | undefined {
  const match = /^lock\.([0-9a-z]+)\.([0-9]+)\.([0-9]+)$/.exec(name);
  if (match === null) return undefined;
  return { boot: match[1]!, pid: Number(match[2]), start: match[3]! };
}

function isAlive(claim: Claim): boolean {
  if (claim.boot !== bootId()) return false;
  const start = startOf(claim.pid);
  if (start !== undefined) return start === claim.start;
  if (startOf(process.pid) !== undefined) return false;
  try {
    process.kill(claim.pid, 0);
    return true;
  } catch (error) {
    // Not permitted to signal it: it lives, and is somebody else's.
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

function bootId(): string {
  try {
    const text = readFileSync("/proc/sys/kernel/random/boot_id", "latin1");
    return text.replaceAll(/[^0-9a-f]/g, "").slice(0, 16);
  } catch {
    return "0";
  }
}

/**
 * When the process was started, in clock ticks since boot; undefined where there is none or it is
 * only waiting to be reaped.
 */
function startOf(pid: number): string | undefined {
  const stat = statOf(pid);
  const ended = stat?.[0] === "Z" || stat?.[0] === "X";
  return ended ? undefined : stat?.[19];
}

/** What the system says of a process, from its state on; undefined where it says nothing. */
export function statOf(pid: number): readonly string[] | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    // The second field is the command in parentheses, which may hold anything; state is the third.
    return stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  } catch {
    return undefined;
  }
}

function removeStale(path: string): void {
  try {
    unlinkSync(path);
  } catch (error) {
    // Somebody else has removed it.
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
}
