/**
 * The values, times and `name=value` pairs in a line of a schedule file. A value is JSON, or a
 * single word that stands for a string. `#` starts a comment.
 */
import { nearestName } from "../../../engine/base/spelling.ts";

export const HEADER = "rutile schedule";
/** Version 1 is the binary format. */
export const TEXT_VERSION = 2;

/** The reader adds the number of the line to the message. */
export class LineError extends Error {}

export function refuse(problem: string): never {
  throw new LineError(problem);
}

/** Refuses a name, and suggests the nearest known one or lists them all. */
export function refuseName(what: string, name: string, known: readonly string[]): never {
  const nearest = nearestName(name, known);
  const others = known.length === 0 ? "remove it" : `use one of ${known.join(", ")}`;
  return refuse(
    `unknown ${what} ${quoted(name)}; ${nearest === undefined ? others : `did you mean ${nearest}?`}`,
  );
}

const PLAIN_WORD = /^[A-Za-z_*][\w./*-]*$/;
const NUMBER = /^-?(\d+(\.\d+)?(e[+-]?\d+)?|Infinity)$/;
const TIME = /^(\d+)(?:\.(\d+))?(s|ms|us)$/;
const DECIMALS = { s: 6, ms: 3, us: 0 } as const;

/** Escapes the characters that could end a line or control a terminal. */
export const printable = (text: string): string =>
  text.replaceAll(/[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu, (found) =>
    found.replaceAll(/./gs, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`),
  );

/** Quotes the start of a user's text for an error message. */
export const quoted = (text: string): string =>
  `"${printable(text.slice(0, 40))}${text.length > 40 ? "…" : ""}"`;

function valueOfWord(word: string): string | number | boolean {
  if (word === "true" || word === "false") return word === "true";
  return NUMBER.test(word) ? Number(word) : word;
}

export function formatValue(value: unknown): string {
  if (typeof value === "number") return String(value);
  const isWord =
    typeof value === "string" && PLAIN_WORD.test(value) && valueOfWord(value) === value;
  return isWord ? value : printable(JSON.stringify(value));
}

export const formatPairs = (pairs: object): string[] =>
  Object.entries(pairs)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${formatValue(name)}=${formatValue(value)}`);

/** Writes seconds with six decimals, so that a column of times is aligned. */
export const formatInstant = (us: number): string =>
  `${Math.floor(us / 1e6)}.${String(us % 1e6).padStart(6, "0")}s`;

export const formatTime = (us: number): string => formatInstant(us).replace(/\.?0*s$/, "s");

/**
 * Reads one line from left to right. Each method throws a `LineError` if it finds something else.
 */
export class LineReader {
  #rest: string;

  constructor(line: string) {
    this.#rest = line.trim();
  }

  get isAtEnd(): boolean {
    return this.#rest === "" || this.#rest.startsWith("#");
  }

  get isAtNumber(): boolean {
    return /^[-+.]?\d/.test(this.#rest);
  }

  /** Skips the keyword if it comes next, and is not the name of a pair. */
  accept(keyword: string): boolean {
    const isNext = this.#nextWord() === keyword && !/^\s*=/.test(this.#rest.slice(keyword.length));
    if (isNext) this.#take(keyword.length);
    return isNext;
  }

  expected(what: string): never {
    const found = this.isAtEnd ? "the end of the line" : quoted(this.#rest);
    return refuse(`expected ${what}, but found ${found}`);
  }

  end(): void {
    if (!this.isAtEnd)
      refuse(
        `unexpected ${quoted(this.#rest)}; put text with spaces in double quotes, and start a comment with #`,
      );
  }

  /** Reads a word or a quoted string. */
  text(what: string): string {
    if (this.#rest.startsWith('"')) return this.#json() as string;
    const word = this.#nextWord();
    if (/['`‘’“”„]/.test(word)) this.expected('straight double quotes (")');
    if (/[,;]/.test(word))
      refuse(`${quoted(word)} has a comma or a semicolon; remove it, or use double quotes`);
    return word === "" ? this.expected(what) : this.#take(word.length);
  }

  count(what: string): number {
    const word = this.#nextWord();
    return /^\d{1,15}$/.test(word) ? Number(this.#take(word.length)) : this.expected(what);
  }

  /** Returns microseconds. */
  time(): number {
    const [word, whole = "", fraction = "", unit] =
      TIME.exec(this.#nextWord()) ?? this.expected("a time such as 1.5s, 20ms or 300us");
    const decimals = DECIMALS[unit as keyof typeof DECIMALS];
    const us = Number(whole + fraction.padEnd(decimals, "0"));
    if (fraction.length > decimals) this.expected("a time in whole microseconds");
    if (!Number.isSafeInteger(us)) this.expected("a time below 285 years");
    this.#take(word.length);
    return us;
  }

  pair(): readonly [name: string, value: unknown] {
    const name = this.text("name=value");
    if (!this.#rest.startsWith("="))
      refuse(
        `${quoted(name)} has no value; write name=value, and put text with spaces in double quotes`,
      );
    this.#take(1);
    if (/^["[{]/.test(this.#rest)) return [name, this.#json()];
    return [name, valueOfWord(this.text(`a value for ${quoted(name)}`))];
  }

  /** Reads pairs up to the end of the line, or up to and including the keyword `until`. */
  pairs(until: string): Record<string, unknown> {
    const pairs = new Map<string, unknown>();
    while (!this.isAtEnd && !this.accept(until)) {
      const [name, value] = this.pair();
      if (pairs.has(name)) refuse(`${quoted(name)} is given twice; remove one`);
      pairs.set(name, value);
    }
    return Object.fromEntries(pairs);
  }

  #nextWord(): string {
    return /^[^\s="#]*/.exec(this.#rest)![0];
  }

  #take(length: number): string {
    const taken = this.#rest.slice(0, length);
    this.#rest = this.#rest.slice(length).trimStart();
    return taken;
  }

  /** Finds the end of a string, list or object, and parses it. */
  #json(): unknown {
    const rest = this.#rest;
    let [at, depth, isInString] = [0, 0, false];
    do {
      const character = rest[at++];
      if (character === undefined)
        refuse(`${quoted(rest)} is not closed; add the missing quote or bracket on this line`);
      if (character === '"') isInString = !isInString;
      else if (isInString) at += Number(character === "\\");
      else depth += Number("[{".includes(character)) - Number("]}".includes(character));
    } while (isInString || depth > 0);
    try {
      return JSON.parse(this.#take(at));
    } catch {
      return refuse(
        `${quoted(rest.slice(0, at))} is not JSON; write a list as ["a","b"], and a backslash as \\\\`,
      );
    }
  }
}
