/** Shortens the keys in the lines of a report. Suites often begin all keys of a test alike. */

export interface KeyLine {
  readonly text: string;
  /** The keys that the text names, each after a space. */
  readonly keys: readonly string[];
}

/** Mutable. Consecutive lines whose keys begin alike. */
interface Passage {
  readonly lines: KeyLine[];
  /** The length of the prefix that the first line has by itself. */
  readonly firstLength: number;
  prefix: string;
}

/** A shorter prefix is easier to read than its explanation. */
const MIN_PREFIX = 12;
/** The keys of a passage may differ in so many last characters, such as a table and an id. */
const MAX_REST = 48;
/** A prefix ends with a separator, unless that would leave more than this of it. */
const MAX_WORD = 24;
const MAX_LINE = 600;

/** Leaves out the middle of each very long word, because keys mostly differ at their ends. */
export function shortened(line: string): string {
  const text = line.replaceAll(/\S{101,}/gu, (word) => `${word.slice(0, 40)}…${word.slice(-59)}`);
  return text.length > MAX_LINE
    ? `${text.slice(0, MAX_LINE / 2)}…${text.slice(-MAX_LINE / 2)}`
    : text;
}

/**
 * Writes `…` for the prefix that the keys of consecutive lines share, after a line that says so.
 */
export function withoutPrefixes(lines: readonly KeyLine[]): readonly string[] {
  const passages: Passage[] = [];
  for (const line of lines) {
    const last = passages.at(-1);
    const own = prefixOf(line.keys);
    const shared = last && prefixOf([`${last.prefix}\0`, ...line.keys]);
    const longest = Math.max(last?.firstLength ?? 0, own.length);
    if (last && shared!.length >= Math.max(MIN_PREFIX, longest - MAX_REST)) {
      last.lines.push(line);
      last.prefix = shared!;
    } else passages.push({ lines: [line], firstLength: own.length, prefix: own });
  }
  return passages.flatMap(linesOf).map(shortened);
}

function linesOf({ lines, prefix }: Passage): readonly string[] {
  const texts = lines.map(({ text }) => text);
  if (prefix.length < MIN_PREFIX || lines.flatMap(({ keys }) => keys).length < 2) return texts;
  return [
    `  (… stands for ${prefix})`,
    ...texts.map((text) => text.replaceAll(` ${prefix}`, " …")),
  ];
}

/** The common prefix, of which each key keeps at least one character. */
function prefixOf([first = "", ...others]: readonly string[]): string {
  let length = Math.max(0, first.length - 1);
  for (const key of others) {
    let same = 0;
    while (same < length && same < key.length - 1 && key[same] === first[same]) same += 1;
    length = same;
  }
  const word = /(?:\\x?)?[\p{L}\p{N}]*$/u.exec(first.slice(0, length).slice(-MAX_WORD - 1))![0];
  return first.slice(0, word.length > MAX_WORD ? length : length - word.length);
}
