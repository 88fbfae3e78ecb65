/** A planted bug: a small change of the engine that some seed must catch. */
export interface PlantedBug {
  /** As in the track record: R Raft, C clocks, S storage, T transactions, P placement. */
  readonly id: string;
  readonly name: string;
  /** Where the world has met it. */
  readonly source: string;
  readonly tier: Tier;
  /** Each `find` stands exactly once in its file. */
  readonly edits: readonly Edit[];
  /** The scenarios that look for it, taken in turn seed by seed. */
  readonly scenarios: readonly string[];
}

/**
 * How hard it should be to meet: 1 any good mixture of faults does, 2 it takes many seeds, 3 it
 * takes a scenario made for it.
 */
export type Tier = 1 | 2 | 3;

/** Most seeds that a hunt may take, by tier: a bug that is not caught by then has survived. */
export const BUDGETS: Readonly<Record<Tier, number>> = { 1: 1000, 2: 50_000, 3: 50_000 };

export interface Edit {
  /** The path from the root of the repository. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

/** What the bugs of one list usually have in common. */
type Traits = Pick<PlantedBug, "source" | "tier" | "scenarios">;

/** A bug's first edit, its further ones, and the traits in which it differs from its list. */
type Particulars = Edit & Partial<Traits> & { readonly also?: readonly Edit[] };

/** Returns the function that declares each bug of a list. */
export const bugsWith =
  (usual: Traits): ((id: string, name: string, particulars: Particulars) => PlantedBug) =>
  (id, name, { file, find, replace, also = [], ...own }) => ({
    id,
    name,
    ...usual,
    ...own,
    edits: [{ file, find, replace }, ...also],
  });
