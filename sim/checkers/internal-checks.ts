/** The checks of `published/` and `resources/` (sim/checkers/README.md). */
export const INTERNAL_CHECKS = [
  "Raft progress",
  "votes",
  "read index",
  "leader transfers",
  "durable indexes",
  "region epochs",
  "store reports",
  "resolved ts",
  "max_ts",
  "pending commits",
  "latches",
  "GC bounds",
  "allocator bounds",
  "lock manager",
  "deadlines",
  "stalled work",
  "redundant work",
  "region errors",
  "accounting",
  "memory bounds",
  "leaks",
] as const;

export type InternalCheck = (typeof INTERNAL_CHECKS)[number];
