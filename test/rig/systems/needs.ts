/** What only some systems have. A fast test that needs one of these skips on the others. */
import { skip } from "../../harness.ts";

export const IS_WINDOWS: boolean = process.platform === "win32";

const LINUX = [
  "/proc",
  "/dev/full",
  "PID namespaces",
  "two block sizes",
  "Bash 4 and GNU's tools",
] as const;
/** Windows has symbolic links, but by default only for administrators. */
const UNIX = [
  "a Unix shell",
  "symbolic links",
  "FIFOs",
  "signals",
  "Unix sockets",
  "file modes",
] as const;

const ONLY_LINUX = "only Linux has";
const ONLY_UNIX = "only Linux and macOS have";

export function needsLinux(feature: (typeof LINUX)[number]): void {
  if (process.platform !== "linux") skip(`${ONLY_LINUX} ${feature}`);
}

export function needsUnix(feature: (typeof UNIX)[number]): void {
  if (IS_WINDOWS) skip(`${ONLY_UNIX} ${feature}`);
}

/** The reasons for which the release check lets a test skip on macOS. */
export const MACOS_SKIPS: readonly string[] = [
  ...LINUX.map((feature) => `${ONLY_LINUX} ${feature}`),
  ...["ldb", "sst_dump", "OpenSSL"].map((program) => `${program} is not installed`),
];
