/** Weighs keys by how much a failure concerns them. That decides only what its message shows. */
import type { Key } from "../../engine/base/bytes.ts";
import { type Activity, isWrite, keysOf, writtenBy } from "./activity.ts";
import { keyText, valueText } from "./text.ts";

/**
 * The greatest weight of a key that the error names, and of one that the failing check has read.
 */
const NAMED = 8;
const CHECKED = 3;
/** A word in a key's values counts less than one in the key. */
const IN_VALUE = 0.4;

export const wordsOf = (text: string): string[] => [...(text.match(/[\p{L}\p{N}_-]+/gu) ?? [])];

export class Concern {
  readonly #weights = new Map<Key, number>();
  readonly #words: Set<string>;

  /** `checked` has groups of keys that the failure may depend on. Small groups count more. */
  constructor(
    problem: string,
    activities: readonly Activity[],
    checked: readonly (readonly Key[])[],
  ) {
    this.#words = new Set(wordsOf(problem));
    const values = new Map<Key, string[]>(activities.flatMap(keysOf).map((key) => [key, []]));
    for (const { step } of activities.flatMap(({ steps }) => steps))
      if (isWrite(step) && step.value) values.get(step.key)!.push(valueText(step.value));
    const keys = [...values.keys()];
    const inKeys = this.weighTexts(keys.map(keyText));
    const inValues = this.weighTexts([...values.values()].map((texts) => texts.join(" ")));
    for (const [i, key] of keys.entries())
      this.#weights.set(key, inKeys[i]! + IN_VALUE * inValues[i]!);
    for (const group of checked.map((some) => new Set(some)))
      for (const key of group)
        this.#weights.set(key, this.weightOf(key) + CHECKED / Math.sqrt(group.size));
  }

  weightOf(key: Key): number {
    return this.#weights.get(key) ?? 0;
  }

  /** Weighs texts by the words that they share with the error. Words that many share count less. */
  weighTexts(texts: readonly string[]): number[] {
    const shared = texts.map((text) =>
      [...new Set(wordsOf(text))].filter((word) => this.#words.has(word)),
    );
    const weights = new Map<string, number>();
    return shared.map((words) =>
      weights.getOrInsertComputed(words.join(), () => {
        const alike = shared.filter((other) => words.every((word) => other.includes(word)));
        return (NAMED * words.length) / Math.sqrt(alike.length);
      }),
    );
  }
}

/** The keys of a process's last read, and of all its reads since its last write. */
export function lastReadsOf(process: string, activities: readonly Activity[]): Key[][] {
  const own = activities.filter((one) => one.process === process);
  const reads = own.slice(own.findLastIndex((one) => writtenBy(one).length > 0) + 1);
  return [own.slice(-1).flatMap(keysOf), reads.flatMap(keysOf)];
}
