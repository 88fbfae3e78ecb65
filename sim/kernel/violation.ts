/** The verdict of a run. The loop stops at the first violation. */

/** Something that a client did, in true time. */
export interface ClientOperation {
  readonly client: string;
  readonly beginUs: number;
  /** Infinity where no answer came. */
  readonly endUs: number;
}

/** What a violation is about, as far as its checker knows. */
export interface Subject {
  /** The servers and clients that were compared, or that broke a rule alone, by name. */
  readonly nodes?: readonly string[];
  /** The Raft group: a region, or 0 for the placement driver. */
  readonly group?: number;
  /** The client operations that contradict each other. */
  readonly operations?: readonly ClientOperation[];
}

export interface Violation {
  readonly check: string;
  /** When it was found. */
  readonly timeUs: number;
  /** When it happened. Histories are checked long after the wrong response. */
  readonly happenedUs: number;
  /** What is wrong, in words. */
  readonly text: string;
  readonly about: Subject;
  /** Debugging detail, such as a stack. Not part of the trace. */
  readonly detail: string | undefined;
}

/** Mutable: one for each run. */
export interface Checks {
  violation: Violation | undefined;
  /** The simulator's own failure (`simulator-error.ts`). No violation is recorded after it. */
  error?: Error;
  /** Checks whose violations do not end the run. */
  ignored: ReadonlySet<string>;
  /** How often each check has passed. */
  readonly counts: Map<string, number>;
}
