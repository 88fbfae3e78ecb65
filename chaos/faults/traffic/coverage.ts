/** Counts the requests of a program that have met a fault, and puts the counts into words. */
import { withoutPrefixes } from "../prefixes.ts";
import { wordsOf } from "./sorts.ts";

/** A commit is a transaction's, and a write is a raw one. Scans and locks count as reads. */
export type Operation = "commit" | "write" | "read";

/** Each count leaves out the repeats that a client makes on its own. */
export interface Tally {
  readonly total: number;
  /** The operations on which a fault has acted. */
  readonly faulted: number;
  /** The operations whose fault the client could not hide from the program. */
  readonly seen: number;
}

export interface Coverage {
  readonly operations: Readonly<Record<Operation, Tally>>;
  /** By sort of request, such as `commit of order/#`, whether one of them has met a fault. */
  readonly sorts: ReadonlyMap<string, boolean>;
  /** Whether `sorts` had no room for some. */
  readonly hasMoreSorts: boolean;
}

interface Sort {
  readonly name: string;
  readonly isFaulted: boolean;
  readonly words: readonly string[];
}

const NONE: Tally = { total: 0, faulted: 0, seen: 0 };
const OPERATIONS = ["commit", "write", "read"] as const;
export const MAX_SORTS = 16_384;
const MAX_LINES = 20;
/** More different words than this at one place of a key are taken for names or ids. */
const MAX_WORDS = 12;

export const NO_COVERAGE: Coverage = {
  operations: { commit: NONE, write: NONE, read: NONE },
  sorts: new Map(),
  hasMoreSorts: false,
};

/** The coverage of two runs together. */
export function addCoverage(first: Coverage, second: Coverage): Coverage {
  const sum = (operation: Operation): Tally => {
    const [a, b] = [first.operations[operation], second.operations[operation]];
    return { total: a.total + b.total, faulted: a.faulted + b.faulted, seen: a.seen + b.seen };
  };
  const sorts = new Map(first.sorts);
  let hasMoreSorts = first.hasMoreSorts || second.hasMoreSorts;
  for (const [sort, isFaulted] of second.sorts) {
    if (sorts.has(sort) || sorts.size < MAX_SORTS)
      sorts.set(sort, isFaulted || sorts.get(sort) === true);
    else hasMoreSorts = true;
  }
  return {
    operations: { commit: sum("commit"), write: sum("write"), read: sum("read") },
    sorts,
    hasMoreSorts,
  };
}

/** The lines of a summary. There are none if the program has made no request. */
export function describeCoverage(coverage: Coverage): readonly string[] {
  const { operations } = coverage;
  const lines = OPERATIONS.filter((name) => operations[name].total > 0).map((name) => {
    const { total, faulted, seen } = operations[name];
    return `  ${name}s: ${faulted} of ${total} met a fault, and the program saw ${seen} of them fail`;
  });
  return lines.length === 0 ? [] : ["Covered:", ...lines, ...describeSorts(coverage)];
}

function describeSorts({ sorts, hasMoreSorts }: Coverage): readonly string[] {
  const all = [...sorts].map(([name, isFaulted]) => ({ name, isFaulted, words: wordsOf(name) }));
  const spared = sparedOf(all);
  const uncounted = `The program has more than ${MAX_SORTS} sorts of request. Only the first are counted.`;
  if (spared.length === 0 && hasMoreSorts) return [uncounted];
  // Numbers and ids can name tables too, so the user must see what was taken for one sort.
  if (spared.length === 0)
    return [
      all.some(({ name }) => /[#?]/.test(name))
        ? "Every sort of request met a fault. Keys that differ only in ids (#) or bytes (?) are one sort:"
        : "Every sort of request met a fault:",
      ...listed(all.map(({ name }) => [name, ""])),
    ];
  return [
    `${spared.length} of ${all.length} sorts of request never met a fault:`,
    ...listed(spared.length > MAX_LINES ? folded(all) : spared.map(({ name }) => [name, ""])),
    ...(hasMoreSorts ? [uncounted] : []),
  ];
}

const sparedOf = (sorts: readonly Sort[]): readonly Sort[] =>
  sorts.filter(({ isFaulted }) => !isFaulted);

/** The name of a sort or of a family of sorts, and what follows it. */
type Line = readonly [name: string, remark: string];

function listed(lines: readonly Line[]): readonly string[] {
  const shown = lines.slice(0, MAX_LINES).map(([name, remark]) => ({
    text: `  ${name}${remark}`,
    keys: /^\w+ (?:of|from) (.*)/.exec(name)?.slice(1) ?? [],
  }));
  const others = lines.length - MAX_LINES;
  return [...withoutPrefixes(shown), ...(others > 0 ? [`  and ${others} more`] : [])];
}

/** One line for each family that has spared sorts. Those without any fault come first. */
function folded(all: readonly Sort[]): readonly Line[] {
  const families = familiesOf(all).map(([name, members]) => ({
    name,
    members,
    spared: sparedOf(members),
  }));
  return families
    .filter(({ spared }) => spared.length > 0)
    .toSorted((a, b) => b.spared.length / b.members.length - a.spared.length / a.members.length)
    .map(({ name, members, spared }) => {
      if (members.length === 1) return [members[0]!.name, ""];
      const example = spared[0]!.name.slice(name.indexOf("*"));
      return [name, `: ${spared.length} of its ${members.length} sorts, such as …${example}`];
    });
}

type Family = readonly [name: string, members: readonly Sort[]];

/** Many rare words after one prefix become one family, with `*` in their place. */
function familiesOf(all: readonly Sort[]): readonly Family[] {
  const families: Family[] = [];
  // A key can have thousands of words, so this does not recurse.
  const open = [{ prefix: "", depth: 0, sorts: all }];
  for (const { prefix, depth, sorts } of open) {
    if (sorts.length === 1) {
      families.push([prefix, sorts]);
      continue;
    }
    const byWord = grouped(sorts, ({ words }) => words[depth]);
    const patternOf = ({ words }: Sort): string | undefined => {
      const word = words[depth];
      const isRare = byWord.size > MAX_WORDS && byWord.get(word)!.length <= MAX_WORDS;
      return isRare ? word?.replace(/[A-Za-z]+/, "*") : word;
    };
    for (const [word, group] of grouped(sorts, patternOf)) {
      if (word === undefined) families.push([prefix, group]);
      else open.push({ prefix: prefix + word, depth: depth + 1, sorts: group });
    }
  }
  return families;
}

function grouped<Name>(sorts: readonly Sort[], nameOf: (sort: Sort) => Name): Map<Name, Sort[]> {
  const groups = new Map<Name, Sort[]>();
  for (const sort of sorts) {
    const name = nameOf(sort);
    groups.getOrInsert(name, []).push(sort);
  }
  return groups;
}
