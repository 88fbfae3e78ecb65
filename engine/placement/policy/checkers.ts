/** The names by which an operator pauses PD's checkers. */

/**
 * Only `merge`, `split` and `rule` exist here. The rule checker also does the work
 * of `learner`, `replica` and `priority`, and a leader leaves a joint state by itself.
 */
export const CHECKER_NAMES = [
  "learner",
  "replica",
  "rule",
  "split",
  "merge",
  "joint-state",
  "priority",
] as const;

export type CheckerName = (typeof CHECKER_NAMES)[number];
