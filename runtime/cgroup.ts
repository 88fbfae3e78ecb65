/**
 * Reads the limits of this process's control group. `process.constrainedMemory()` ignores the
 * group's ancestors, and takes version 1's soft limit, which is a reservation, for a limit.
 */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { posix } from "node:path";

export type ReadText = (path: string) => string | undefined;

/** Version 1's `memory.stat` also has the limit of the ancestors that a container cannot see. */
const V1_FILES = ["memory.limit_in_bytes", "memory.stat"];
/** The kernel throttles a process above `memory.high`, so a server must stay below that too. */
const V2_FILES = ["memory.max", "memory.high"];

/** The least limit of the group and its ancestors, or undefined if no file states a number. */
export function cgroupMemoryBytes(read: ReadText = readText): number | undefined {
  const groups = read("/proc/self/cgroup") ?? "";
  const v1Group = /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(.*)$/m.exec(groups)?.[1];
  const group = v1Group ?? /^0::(.*)$/m.exec(groups)?.[1];
  if (group === undefined) return undefined;
  const isV1 = v1Group !== undefined;
  const limits = (read("/proc/self/mountinfo") ?? "")
    .split("\n")
    .filter((mount) => (isV1 ? / - cgroup \S+ \S*\bmemory\b/ : / - cgroup2 /).test(mount))
    .flatMap((mount) => directoriesOf(group, mount))
    .flatMap((directory) => (isV1 ? V1_FILES : V2_FILES).map((file) => `${directory}/${file}`))
    .map((path) => Number(/^(?:hierarchical_memory_limit )?(\d+)$/m.exec(read(path) ?? "")?.[1]))
    .filter((bytes) => bytes > 0);
  return limits.length === 0 ? undefined : Math.min(...limits);
}

/** Under cgroup v1, `availableParallelism` can miss a container's CPU quota. */
export function usableCores(): number {
  const read = (file: string): string => readText(`/sys/fs/cgroup/${file}`) ?? "";
  const limits =
    read("cpu.max") || `${read("cpu/cpu.cfs_quota_us")} ${read("cpu/cpu.cfs_period_us")}`;
  const [quota = 0, period = 0] = limits.split(/\s+/).map(Number);
  const allowed = quota > 0 && period > 0 ? Math.floor(quota / period) : Infinity;
  return Math.max(1, Math.min(availableParallelism(), allowed));
}

/** The directories of a group and its ancestors below a mount, which may show only a subtree. */
function directoriesOf(group: string, mount: string): string[] {
  const [root = "/", point = "/"] = mount.split(" ").slice(3, 5).map(withoutEscapes);
  const names = posix.relative(root, group).split("/").filter(Boolean);
  if (names[0] === "..") return [];
  return [point, ...names.map((_, i) => posix.join(point, ...names.slice(0, i + 1)))];
}

const withoutEscapes = (path: string): string =>
  path.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(parseInt(octal, 8)));

function readText(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
}
