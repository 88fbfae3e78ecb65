/** What a run reports to a test's coverage. */

/** Mutable. Each map says whether the run has reached what it could have reached. */
export interface Reached {
  /** Such as `commit: undetermined`. */
  readonly outcomes: Map<string, boolean>;
  readonly conditions: Map<string, boolean>;
  /** False during `setup` and after `heal`, when no fault can strike a call. */
  countsCalls: boolean;
}
