/** Counts the requests of a program that have met a fault, and puts the counts into words. */

/** A commit is a transaction's, and a write is a raw one. Scans and locks count as reads. */
export type Operation = "commit" | "write" | "read";

/** Each count leaves out the repeats that a client makes on its own. */
export interface Tally {
  readonly total: number;
  /** Those at which a fault has acted. */
  readonly faulted: number;
  /** Those whose fault the client could not hide from the program. */
  readonly seen: number;
}

export interface Coverage {
  readonly operations: Readonly<Record<Operation, Tally>>;
  /** By sort of request, such as `commit of order/#`, whether one of them has met a fault. */
  readonly sorts: ReadonlyMap<string, boolean>;
}

const NONE: Tally = { total: 0, faulted: 0, seen: 0 };
const OPERATIONS = ["commit", "write", "read"] as const;
export const MAX_SORTS = 4096;
const NAMED_SORTS = 5;

export const NO_COVERAGE: Coverage = {
  operations: { commit: NONE, write: NONE, read: NONE },
  sorts: new Map(),
};

/** The coverage of two runs together. */
export function addCoverage(first: Coverage, second: Coverage): Coverage {
  const sum = (operation: Operation): Tally => {
    const [a, b] = [first.operations[operation], second.operations[operation]];
    return { total: a.total + b.total, faulted: a.faulted + b.faulted, seen: a.seen + b.seen };
  };
  const sorts = new Map(first.sorts);
  for (const [sort, isFaulted] of second.sorts) {
    if (sorts.has(sort) || sorts.size < MAX_SORTS)
      sorts.set(sort, isFaulted || sorts.get(sort) === true);
  }
  return { operations: { commit: sum("commit"), write: sum("write"), read: sum("read") }, sorts };
}

/** The lines of a summary. There are none if the program has made no request. */
export function describeCoverage({ operations, sorts }: Coverage): readonly string[] {
  const lines = OPERATIONS.filter((name) => operations[name].total > 0).map((name) => {
    const { total, faulted, seen } = operations[name];
    return `  ${name}s: ${faulted} of ${total} met a fault, and the program saw ${seen} of them fail`;
  });
  if (lines.length === 0) return [];
  const spared = [...sorts].filter(([, isFaulted]) => !isFaulted).map(([sort]) => sort);
  if (spared.length === 0) return ["Covered:", ...lines, "Every sort of request met a fault."];
  const others = spared.length - NAMED_SORTS;
  return [
    "Covered:",
    ...lines,
    `${spared.length} of ${sorts.size} sorts of request never met a fault:`,
    ...spared.slice(0, NAMED_SORTS).map((sort) => `  ${sort}`),
    ...(others > 0 ? [`  and ${others} more`] : []),
  ];
}
