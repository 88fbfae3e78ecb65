/**
 * The differences between Linux, macOS and Windows. No other module of the product asks which
 * system it runs on; those that read `/proc` also work without it. The names in parentheses are the
 * sources of each fact, in libuv 1.52 unless they name Node or XNU, the kernel of macOS.
 */
import type { ChildProcess } from "node:child_process";
import { constants } from "node:fs";
import { homedir } from "node:os";
import { join, sep } from "node:path";

const IS_LINUX = process.platform === "linux";
const IS_MACOS = process.platform === "darwin";
const IS_WINDOWS = process.platform === "win32";

/**
 * Windows flushes only a handle with write access, so a directory gives `EPERM` (`fs__sync_impl`).
 */
export const SYNCS_DIRECTORIES: boolean = !IS_WINDOWS;

/**
 * On Windows a rename cannot replace an open file, or move its directory (`fs__rename`). Before
 * libuv 1.49, and on FAT, a removed file also keeps its name until it is closed
 * (`fs__unlink_rmdir`).
 */
export const OPEN_FILES_KEEP_NAMES: boolean = IS_WINDOWS;

/** On Windows `stat` and `fstat` may disagree about a file's device (ChangeLog of 1.51). */
export const HAS_STABLE_DEVICE_IDS: boolean = !IS_WINDOWS;

/**
 * On Windows a socket's path names a pipe, which is in no directory (Node's `net`, "IPC support").
 */
export const HAS_UNIX_SOCKETS: boolean = !IS_WINDOWS;

/**
 * Whether `ECONNREFUSED` proves that nobody listens on a Unix socket. macOS also gives it for a
 * full backlog (XNU's `unp_connect`), for which Linux gives `EAGAIN`.
 */
export const REFUSAL_PROVES_NO_LISTENER: boolean = IS_LINUX;

/** Flags of `open` that lock a file until it is closed, and the error code of a conflict. */
export interface OpenLocks {
  readonly exclusive: number;
  readonly shared: number;
  readonly conflict: string;
}

/** `UV_FS_O_EXLOCK` of `uv/win.h` shares a file with no other handle (`fs__open`). */
const WINDOWS_LOCKS: OpenLocks = { exclusive: 0x1000_0000, shared: 0, conflict: "EBUSY" };
/** `O_EXLOCK` and `O_SHLOCK` take an flock (XNU's `fcntl.h` and open(2)). */
const MACOS_LOCKS: OpenLocks = {
  exclusive: 0x20 | constants.O_NONBLOCK,
  shared: 0x10 | constants.O_NONBLOCK,
  conflict: "EAGAIN",
};

/** Node has no names for these flags, but passes numbers on (Node's `stringToFlags`). */
export const OPEN_LOCKS: OpenLocks | undefined = IS_WINDOWS
  ? WINDOWS_LOCKS
  : IS_MACOS
    ? MACOS_LOCKS
    : undefined;

/** Elsewhere `os.setPriority` changes the whole process (`uv_os_setpriority`). */
export const HAS_THREAD_PRIORITIES: boolean = IS_LINUX;

/** On Linux the `bsize` of `statfs` need not be the unit of its counts (`uv__fs_statfs`). */
export const HAS_TWO_BLOCK_SIZES: boolean = IS_LINUX;

/** The resolution of `os.uptime()`: `/proc/uptime` has hundredths, macOS seconds (`uv_uptime`). */
export const UPTIME_GRAIN_MS: number = IS_LINUX ? 10 : 1000;

/** A child that gets this message stops as for SIGTERM. */
export const STOP_MESSAGE = "stop";

/** On Windows SIGTERM kills a process at once (`uv__kill`), so a child gets a message if it can. */
export function askToStop(child: ChildProcess, readsMessages: boolean): void {
  // The message fails only if the child is ending already.
  if (IS_WINDOWS && readsMessages) child.send(STOP_MESSAGE, () => undefined);
  else child.kill("SIGTERM");
}

/** The spelling of a path that every system reads. */
export const withSlashes = (path: string): string => path.replaceAll(sep, "/");

/** Quotes an argument for the usual shell: a POSIX one, or PowerShell on Windows. */
export function shellWord(text: string, forPowerShell: boolean = IS_WINDOWS): string {
  if (forPowerShell) return `'${text.replaceAll(/['\u2018-\u201b]/g, "$&$&")}'`;
  return /^[\w./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/** The command of that shell that sets environment variables. */
export function exportCommand(
  variables: Readonly<Record<string, string>>,
  forPowerShell: boolean = IS_WINDOWS,
): string {
  const pairs = Object.entries(variables).map(
    ([name, value]) => `${name}=${shellWord(value, forPowerShell)}`,
  );
  return forPowerShell ? `$env:${pairs.join("; $env:")}` : `export ${pairs.join(" ")}`;
}

/** Whether Finder or Explorer may have left this file in a folder that is otherwise empty. */
export const isFileBrowserEntry = (name: string): boolean =>
  [".DS_Store", "desktop.ini", "Thumbs.db"].includes(name);

/** Where programs keep a user's settings, as Go's `os.UserConfigDir` finds it. */
export function userConfigDirectory(): string {
  if (IS_WINDOWS) return process.env["AppData"] ?? "";
  if (IS_MACOS) return join(homedir(), "Library", "Application Support");
  return process.env["XDG_CONFIG_HOME"] || join(homedir(), ".config");
}
