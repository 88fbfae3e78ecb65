/** Counts the requests of one run for its coverage. */
import { type Coverage, MAX_SORTS, type Operation, type Tally } from "../coverage.ts";
import { shapesOf, wordsOf } from "./sorts.ts";
import { isRead, type Target } from "./targets.ts";

/** Mutable. What has become of one commit, write or read. */
export interface Fate {
  isFaulted: boolean;
  isSeen: boolean;
}

type Counts = { -readonly [Name in keyof Tally]: number };

/** More different words than this at one place of a key are taken for names or ids. */
const MAX_WORDS = 12;

export class Tallies {
  readonly #counts: Readonly<Record<Operation, Counts>> = {
    commit: { total: 0, faulted: 0, seen: 0 },
    write: { total: 0, faulted: 0, seen: 0 },
    read: { total: 0, faulted: 0, seen: 0 },
  };
  /** By operation and shape of a key, whether such a request has met a fault. */
  readonly #sorts = new Map<string, boolean>();
  /** All prewrites and the commit request of a transaction share one entry. */
  readonly #fates = new WeakMap<object, Fate>();

  /** For each request of the program. Its first count must precede its other notes. */
  noteRequest(target: Target): void {
    const owner = ownerOf(target);
    if (!this.#fates.has(owner)) {
      this.#fates.set(owner, { isFaulted: false, isSeen: false });
      this.#counts[operationOf(target)].total += 1;
    }
    this.#noteSorts(target, this.#fates.get(owner)!.isFaulted);
  }

  noteFault(target: Target): void {
    const fate = this.#fates.get(ownerOf(target))!;
    if (!fate.isFaulted) this.#counts[operationOf(target)].faulted += 1;
    fate.isFaulted = true;
    this.#noteSorts(target, true);
  }

  /** Whether the call has failed for the program. A later answer to a repeat can correct it. */
  noteSeen(target: Target, isSeen: boolean): void {
    const fate = this.#fates.get(ownerOf(target))!;
    this.#counts[operationOf(target)].seen += Number(isSeen) - Number(fate.isSeen);
    fate.isSeen = isSeen;
  }

  get coverage(): Coverage {
    const sorts = new Map<string, boolean>();
    const entries = [...this.#sorts].map(([sort, isFaulted]) => ({
      words: wordsOf(sort),
      isFaulted,
    }));
    mergeNames("", entries, sorts);
    return { operations: structuredClone(this.#counts), sorts };
  }

  #noteSorts(target: Target, isFaulted: boolean): void {
    const name = target.request.kind === "scan" ? "scan from" : `${operationOf(target)} of`;
    for (const shape of shapesOf(target)) {
      const sort = `${name} ${shape || "no key"}`;
      const wasFaulted = this.#sorts.get(sort);
      if (wasFaulted !== undefined || this.#sorts.size < MAX_SORTS)
        this.#sorts.set(sort, isFaulted || wasFaulted === true);
    }
  }
}

function operationOf(target: Target): Operation {
  if (isRead(target) || target.request.kind === "lock") return "read";
  return target.request.kind === "write" ? "write" : "commit";
}

const ownerOf = (target: Target): object =>
  (operationOf(target) === "commit" ? target.txn : undefined) ?? target;

interface Entry {
  readonly words: readonly string[];
  readonly isFaulted: boolean;
}

/** Adds the entries to `sorts`. Many rare words after one prefix become one sort, as `user/*`. */
function mergeNames(prefix: string, entries: readonly Entry[], sorts: Map<string, boolean>): void {
  const byWord = new Map<string | undefined, Entry[]>();
  for (const entry of entries) {
    const [word] = entry.words;
    if (!byWord.has(word)) byWord.set(word, []);
    byWord.get(word)!.push(entry);
  }
  const hasFault = (some: readonly Entry[]): boolean => some.some(({ isFaulted }) => isFaulted);
  for (const [word, group] of byWord) {
    if (word === undefined) sorts.set(prefix, hasFault(group));
    else if (byWord.size > MAX_WORDS && group.length <= MAX_WORDS) {
      const sort = `${prefix}${/^[^A-Za-z]*/.exec(word)![0]}*`;
      sorts.set(sort, sorts.get(sort) === true || hasFault(group));
    } else {
      const rest = group.map(({ words, isFaulted }) => ({ words: words.slice(1), isFaulted }));
      mergeNames(prefix + word, rest, sorts);
    }
  }
}
