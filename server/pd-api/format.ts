/** Sizes, durations and times in the forms that PD prints and its Go clients parse. */
import { readClocks } from "../../runtime/clock.ts";

const UNITS: readonly string[] = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];

export function byteSize(bytes: number): string {
  const unit = Math.floor(Math.log2(Math.max(1, bytes)) / 10);
  return `${Number((bytes / 1024 ** unit).toPrecision(4))}${UNITS[unit] ?? ""}`;
}

/** Formats a duration, such as `1h0m0s`. */
export function duration(milliseconds: number): string {
  const ms = Math.max(0, Math.round(milliseconds));
  if (ms > 0 && ms < 1000) return `${ms}ms`;
  const hours = ms >= 3_600_000 ? `${Math.floor(ms / 3_600_000)}h` : "";
  const minutes = ms >= 60_000 ? `${Math.floor(ms / 60_000) % 60}m` : "";
  return `${hours}${minutes}${(ms % 60_000) / 1000}s`;
}

/** RFC 3339; null if out of range. */
export const time = (wallMs: number): string | null => new Date(wallMs).toJSON();

/** The wall-clock time of a reading of the monotonic clock. */
export function wallMsOf(monotonicMs: number): number {
  const now = readClocks();
  return Math.round(now.wallMs - (now.monotonicMs - monotonicMs));
}
