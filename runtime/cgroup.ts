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
  const { isV1, directories } = groupsOf("memory", read);
  const limits = directories
    .flatMap((directory) => (isV1 ? V1_FILES : V2_FILES).map((file) => `${directory}/${file}`))
    .map((path) => Number(/^(?:hierarchical_memory_limit )?(\d+)$/m.exec(read(path) ?? "")?.[1]))
    .filter((bytes) => bytes > 0);
  return limits.length === 0 ? undefined : Math.min(...limits);
}

/** A limit on the processor time of a group, which all its processes share. */
export interface CpuQuota {
  readonly cores: number;
  /** What those processes have used so far; NaN if no file states it. */
  usedMs(): number;
}

/** The least quota of the group and its ancestors, if any has one. */
export function cgroupCpuQuota(read: ReadText = readText): CpuQuota | undefined {
  const { isV1, directories } = groupsOf("cpu", read);
  const quotas = directories.map((directory): CpuQuota => {
    const text = (file: string): string => read(`${directory}/${file}`) ?? "";
    const limit = isV1
      ? `${text("cpu.cfs_quota_us")} ${text("cpu.cfs_period_us")}`
      : text("cpu.max");
    const [quota = NaN, period = NaN] = limit.split(/\s+/).map(Number);
    const usedMs = (): number =>
      isV1
        ? parseInt(text("cpuacct.usage")) / 1e6
        : Number(/^usage_usec (\d+)$/m.exec(text("cpu.stat"))?.[1]) / 1e3;
    return { cores: quota / period, usedMs };
  });
  return quotas.filter(({ cores }) => cores > 0).toSorted((a, b) => a.cores - b.cores)[0];
}

/** The cores that the process may use. A quota can make that a fraction. */
export const coreQuota = (): number =>
  Math.min(availableParallelism(), cgroupCpuQuota()?.cores ?? Infinity);

export const usableCores = (): number => Math.max(1, Math.floor(coreQuota()));

/** The directories of this process's group and its ancestors, in the hierarchy of a controller. */
function groupsOf(
  controller: "memory" | "cpu",
  read: ReadText,
): { readonly isV1: boolean; readonly directories: readonly string[] } {
  const groups = read("/proc/self/cgroup") ?? "";
  const v1Line = new RegExp(`^\\d+:(?:[^:\\n]*,)?${controller}(?:,[^:\\n]*)?:(.*)$`, "m");
  const v1Group = v1Line.exec(groups)?.[1];
  const group = v1Group ?? /^0::(.*)$/m.exec(groups)?.[1];
  const isV1 = v1Group !== undefined;
  const type = isV1 ? new RegExp(` - cgroup \\S+ \\S*\\b${controller}\\b`) : / - cgroup2 /;
  const mounts = (read("/proc/self/mountinfo") ?? "").split("\n").filter((one) => type.test(one));
  const directories = group === undefined ? [] : mounts.flatMap((one) => directoriesOf(group, one));
  return { isV1, directories };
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

export function readText(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
}
