/** What the failure of a check means. Every kind fails the run. */
import { INTERNAL_CHECKS } from "./internal-checks.ts";

export type CheckKind = "guarantee" | "mechanism" | "efficiency";

/** Checks that bound the time, work or space that correct results take. */
export const EFFICIENCY_CHECKS: readonly string[] = [
  "balance",
  "blocking reads",
  "bulk rate",
  "cost",
  "disk space",
  "ended transactions",
  "expired garbage",
  "file memory",
  "first attempts",
  "job retries",
  "leaks",
  "load splits",
  "log size",
  "memory bounds",
  "queued pieces",
  "redundant work",
  "repeated work",
  "retries",
  "stalled work",
  "starvation",
  "throughput",
  "watch delay",
  "work per step",
];

/** Internal checks that also fail for a stale read, a lost version or an incomplete backup. */
const INTERNAL_GUARANTEES: readonly string[] = ["read index", "replica bounds", "log backup steps"];

/** Checks of how the engine keeps its guarantees. Another correct engine could fail them. */
export const MECHANISM_CHECKS: readonly string[] = [
  ...INTERNAL_CHECKS.filter(
    (check) => !EFFICIENCY_CHECKS.includes(check) && !INTERNAL_GUARANTEES.includes(check),
  ),
  "admitted requests",
  "borders",
  "candidates",
  "connections",
  "counted I/O",
  "GC scans",
  "heartbeats",
  "malformed messages",
  "members",
  "lookups",
  "monotone state",
  "one change at a time",
  "operators",
  "own-term commits",
  "removed peers",
  "request path",
  "routes",
  "schedule limits",
  "variants of requests",
  "variants of steps",
];

export function kindOfCheck(check: string): CheckKind {
  if (EFFICIENCY_CHECKS.includes(check)) return "efficiency";
  return MECHANISM_CHECKS.includes(check) ? "mechanism" : "guarantee";
}

const NOTES: Readonly<Record<CheckKind, string>> = {
  guarantee: "",
  mechanism: " (a check of a mechanism, not of a guarantee)",
  efficiency: " (a check of efficiency, not of a guarantee)",
};

/** What reports append to the text of a violation. It is empty for a guarantee. */
export const kindNote = (check: string): string => NOTES[kindOfCheck(check)];
