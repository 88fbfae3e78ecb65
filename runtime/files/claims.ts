/** The names of a directory lock's claims (`lock.ts`), and the processes that they stand for. */
import { existsSync, readFileSync, readdirSync, type Stats, statSync } from "node:fs";
import { join } from "node:path";

/** Names of claims start so; no other file of a store does. */
export const CLAIM_PREFIX = "lock.";

export interface Claim {
  readonly boot: string;
  readonly pid: number;
  readonly start: string;
}

/** Throws if the process's descriptors cannot be read. */
export function hasOpen(pid: number, { dev, ino }: Stats): boolean {
  const descriptors = `/proc/${pid}/fd`;
  return readdirSync(descriptors).some((fd) => {
    const file = statSync(join(descriptors, fd), { throwIfNoEntry: false });
    return file?.dev === dev && file.ino === ino;
  });
}

export const isSuspended = (pid: number): boolean => statOf(pid)?.[0] === "T";

export const ownClaim = (): string =>
  nameOf({ boot: bootId(), pid: process.pid, start: startOf(process.pid) ?? "0" });

/** The live processes that the claim may name, also in a PID namespace below ours. */
export function processesOf(claim: Claim): readonly number[] {
  const { boot, pid, start } = claim;
  const own = isAlive(claim) ? [pid] : [];
  if (boot !== bootId() || !existsSync("/proc/self")) return own;
  const inContainers = readdirSync("/proc").filter((name) => {
    if (!/^\d+$/.test(name) || startOf(Number(name)) !== start) return false;
    try {
      const status = readFileSync(`/proc/${name}/status`, "latin1");
      return /^NSpid:.*\s(\d+)$/m.exec(status)?.[1] === String(pid);
    } catch {
      return false;
    }
  });
  return [...own, ...inContainers.map(Number)];
}

/** True if the process started before our PID namespace did, so that we cannot see it. */
export const predatesContainer = ({ boot, start }: Claim): boolean =>
  boot === bootId() && Number(start) < Number(startOf(1) ?? 0);

export const nameOf = ({ boot, pid, start }: Claim): string =>
  `${CLAIM_PREFIX}${boot}.${pid}.${start}`;

export function claimOf(name: string): Claim | undefined {
  const match = /^lock\.([0-9a-z]+)\.([0-9]+)\.([0-9]+)$/.exec(name);
  if (match === null) return undefined;
  return { boot: match[1]!, pid: Number(match[2]), start: match[3]! };
}

export function isAlive(claim: Claim): boolean {
  if (claim.boot !== bootId()) return false;
  const start = startOf(claim.pid);
  if (start !== undefined) return start === claim.start;
  if (startOf(process.pid) !== undefined) return false;
  try {
    process.kill(claim.pid, 0);
    return true;
  } catch (error) {
    // No permission to signal it: it is running, under another user.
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
export function startOf(pid: number): string | undefined {
  const stat = statOf(pid);
  const ended = stat?.[0] === "Z" || stat?.[0] === "X";
  return ended ? undefined : stat?.[19];
}

/** The fields of `/proc/PID/stat` from the state on; undefined if it cannot be read. */
export function statOf(pid: number): readonly string[] | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    // The second field is the command in parentheses, which may hold anything; state is the third.
    return stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  } catch {
    return undefined;
  }
}
