/** Finds the record that an error names, such as an order, and the calls that have written it. */
import { counted } from "../../sim/base/labels.ts";
import { seconds } from "../../sim/base/trace/trace.ts";
import { type Activity, isWrite, keysOfStep, type Step, writtenBy } from "./activity.ts";
import { wordsOf } from "./concern.ts";
import { keyText, storedText } from "./text.ts";
import type { Versions } from "./versions.ts";

/** The first writer of a record is shown, and so many of its last ones. */
const LAST_WRITERS = 3;
const KEYS_PER_WRITER = 2;

export interface NamedRecord {
  readonly text: string;
  /** The record's first and last writer. */
  readonly activities: readonly Activity[];
}

export function namedRecord(
  problem: string,
  activities: readonly Activity[],
  versions: Versions,
): NamedRecord | undefined {
  const writers = activities.filter(
    (one) => one.kind === "raw call" || versions.commitTsOf(one) !== undefined,
  );
  const keys = new Map(writers.flatMap(writtenBy).map((key) => [key, wordsOf(keyText(key))]));
  const words = wordsOf(problem);
  const endings = new Set(Array.from(keys.values(), (own) => own.at(-1)));
  // In "the total omits b7", both words may end a key. One with a digit is more likely an id.
  const hasDigit = ([, word]: readonly [number, string]): number => Number(/\d/.test(word));
  const candidates = [...words.entries()].filter(([, word]) => endings.has(word));
  for (const [i, id] of candidates.sort((a, b) => hasDigit(b) - hasDigit(a))) {
    // An error also has amounts and counts, so a number needs its noun, as in "order 17".
    const noun = /^[\d_-]+$/.test(id) ? (words[i - 1] ?? "").toLowerCase() : undefined;
    const hasId = (own: readonly string[]): boolean =>
      own.includes(id) && (noun === undefined || own.some((one) => isNoun(one, noun)));
    // The name of a collection ends no key.
    if (![...keys.values()].some((own) => own.at(-1) === id && hasId(own))) continue;
    const named = new Set([...keys].flatMap(([key, own]) => (hasId(own) ? [key] : [])));
    const all = writers.filter((one) => writtenBy(one).some((key) => named.has(key)));
    const lines = all.map((writer) => {
      const writes = writer.steps.flatMap(({ step }) =>
        keysOfStep(step).some((key) => named.has(key)) ? (writeText(step) ?? []) : [],
      );
      const more = writes.splice(KEYS_PER_WRITER).length;
      const who = `${versions.nameOf(writer)} of ${writer.process} at ${seconds(writer.last.timeUs - versions.originUs)}`;
      return `  ${who}: ${writes.join(", ")}${more === 0 ? "" : ` and ${more} more`}`;
    });
    const omitted = lines.length - 1 - LAST_WRITERS;
    if (omitted > 1) lines.splice(1, omitted, `  … ${counted(omitted, "more writer")}`);
    const name = noun === undefined ? id : `${noun} ${id}`;
    const head = `The writes of ${name}, which the error names:`;
    return { text: [head, ...lines].join("\n"), activities: [all[0]!, all.at(-1)!] };
  }
  return undefined;
}

function writeText(step: Step): string | undefined {
  // A raw write is a remark with keys.
  if (step.type === "remark") return step.text();
  if (!isWrite(step)) return undefined;
  const { type, key, value } = step;
  return `${type} ${keyText(key)}${value ? ` = ${storedText(key, value)}` : ""}`;
}

/** Keys often have the plural. */
const isNoun = (word: string, noun: string): boolean =>
  /^\p{L}/u.test(noun) && [noun, `${noun}s`, `${noun}es`].includes(word.toLowerCase());
