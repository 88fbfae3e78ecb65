/** The names of the faults, and the choice of those that a seed tries. */
import { CATALOG, type Group, type Kind } from "./catalog.ts";

export type { Kind };

type Groups = Readonly<Record<Group, readonly Kind[]>>;

export const KINDS: readonly Kind[] = Object.keys(CATALOG) as Kind[];

/** `--faults` takes kinds and groups. */
export const GROUPS = Object.fromEntries(
  KINDS.map((kind) => CATALOG[kind].group).map((group) => [
    group,
    KINDS.filter((kind) => CATALOG[kind].group === group),
  ]),
) as unknown as Groups;

/**
 * The kinds that all tested clients hide from a program, as
 * `test/release/tikv-clients/absorbed.test.ts` shows.
 */
export const ABSORBED: readonly Kind[] = ["split", "merge", "move", "new-leader", "hold"];

export const FAULT_NAMES: ReadonlyMap<string, readonly Kind[]> = new Map<string, readonly Kind[]>([
  ["all", KINDS],
  ["none", []],
  ["absorbed", ABSORBED],
  ...Object.entries(GROUPS),
  ...KINDS.map((kind) => [kind, [kind]] as const),
]);

export type Selection =
  | { readonly ok: true; readonly kinds: readonly Kind[] }
  | { readonly ok: false; readonly unknown: string };

/**
 * Reads a value of `--faults`, such as `all,-busy`, from left to right. `earlier` is the result of
 * the flag's previous value. A minus with nothing before it leaves its kinds out of all.
 */
export function parseFaults(text: string, earlier?: readonly Kind[]): Selection {
  const kinds = new Set(earlier ?? (text.startsWith("-") ? KINDS : []));
  for (const word of text.split(",")) {
    const isLeftOut = word.startsWith("-");
    const named = FAULT_NAMES.get(isLeftOut ? word.slice(1) : word);
    if (named === undefined) return { ok: false, unknown: word };
    for (const kind of named) {
      if (isLeftOut) kinds.delete(kind);
      else kinds.add(kind);
    }
  }
  return { ok: true, kinds: KINDS.filter((kind) => kinds.has(kind)) };
}

/**
 * Consecutive seeds take these sets in turn. A run has time for few faults, so each has few kinds.
 * The sets that need only one store, and that find most bugs, come first.
 */
const MIXES: readonly (readonly Kind[])[] = [
  ["hold"],
  ["rollback", "lost-lock", "repeated-write", "late-write", "partial-batch"],
  ["lost-answer"],
  ["lost-request", "late-commit", "partial-batch"],
  ["split", "merge", "move", "new-leader", "busy"],
  ["failed-read", "cut-off", "busy", "late-write"],
  ["hold", "rollback", "lost-lock", "split", "repeated-write"],
  [...GROUPS.crashes, ...GROUPS.pauses, "blackout", "new-pd-leader"],
  ["lost-answer", "lost-request", "late-commit", "failed-read", "split"],
  KINDS,
];

export interface Mix {
  readonly kinds: readonly Kind[];
  /** How often the seeds from 1 have passed through all sets before this one. */
  readonly round: number;
  /** Whether all selected kinds are absorbed. A hold then ends before a client's timeout. */
  readonly isAbsorbed?: boolean;
  /** Whether a kind spares a client that does not hide it. One that is selected alone does not. */
  readonly onlyHidden?: boolean;
}

export function mixOf(seed: number, selected: readonly Kind[]): Mix {
  const narrowed = MIXES.map((mix) => narrow(mix, selected));
  const mixes = narrowed.filter((mix) => mix.length > 0);
  const index = Math.abs(seed - 1);
  const isAbsorbed = selected.every((kind) => ABSORBED.includes(kind));
  return {
    kinds: mixes[index % mixes.length] ?? [],
    round: Math.floor(index / mixes.length),
    isAbsorbed,
    onlyHidden: isAbsorbed && selected.length > 1,
  };
}

/** The smallest cluster in which these faults can act. */
export function sizeFor(kinds: readonly Kind[]): { stores: number; members: number } {
  return {
    stores: Math.max(1, ...kinds.map((kind) => CATALOG[kind].stores ?? 1)),
    members: Math.max(1, ...kinds.map((kind) => CATALOG[kind].members ?? 1)),
  };
}

/** The selected kinds of a set, and the selected kinds that can replace one of those. */
function narrow(mix: readonly Kind[], selected: readonly Kind[]): readonly Kind[] {
  const own: readonly (string | undefined)[] = mix.filter((kind) => selected.includes(kind));
  return selected.filter(
    (kind) =>
      own.includes(kind) || CATALOG[kind].choices.some(({ replaces }) => own.includes(replaces)),
  );
}
