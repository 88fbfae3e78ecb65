/** What a run reports to a test's coverage. */

/** The lines of the program through which a call has come. A run has one object for each path. */
export interface CallLine {
  readonly path: string;
  /** The host formats it for people. */
  readonly stack: { readonly stack?: string };
}

/**
 * A call of a collection or of its index, which makes requests that the program knows nothing of.
 */
export interface CollectionCall {
  /** As in `put() of a collection`. */
  readonly text: string;
  readonly stack: CallLine["stack"];
}

/** Mutable. Each map says whether the run has reached what it could have reached. */
export interface Reached {
  /** Such as `commit: undetermined`. */
  readonly outcomes: Map<string, boolean>;
  readonly conditions: Map<string, boolean>;
  /** The lines that have read and that have written, since `setup`. */
  readonly reads: Map<CallLine, LineUse>;
  readonly writes: Map<CallLine, LineUse>;
  /** False during `setup` and after `heal`, when no fault can strike a call. */
  countsCalls: boolean;
}

/** What can happen at a line that its code must survive. */
export type Hazard = "crash" | "unknown outcome";

/** Why no fault could strike a request, or else whether one did. */
export type Encounter = "after heal" | "in the first process" | "spared" | "met";

/** Mutable. It lacks the hazards that the run's kinds of fault cannot cause at this line. */
export interface LineUse extends Partial<Record<Hazard, Encounter>> {
  /** For a write within a transaction, the call that commits it. */
  readonly within: CallLine | undefined;
}

const ORDER: readonly (Encounter | undefined)[] = [
  undefined,
  "in the first process",
  "after heal",
  "spared",
  "met",
];

/** The encounter that came closer to the hazard. */
export const closer = <One extends Encounter | undefined>(a: One, b: One): One =>
  ORDER.indexOf(a) > ORDER.indexOf(b) ? a : b;
