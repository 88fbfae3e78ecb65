/** Finds the failed tests and their messages in the output of the usual test runners. */
import { stripVTControlCharacters } from "node:util";
import { printable, printableLines } from "../../runtime/printable.ts";
import { type Found, RUNNERS } from "./runners.ts";

export interface FailedTest {
  readonly name: string;
  readonly message: readonly string[];
}

const MAX_TESTS = 1000;
const MAX_MESSAGE_LINES = 8;
const MAX_NAME_LENGTH = 200;
const MAX_MESSAGE_LENGTH = 300;
/** The patterns see only so much of a line, which bounds their time. */
const MAX_LINE_LENGTH = 2000;
/** A frame of a stack trace, or a line of an excerpt of the source. */
const NOISE =
  /^\s*(at \S.*[\d)]( \{)?$|at \S+ \(|>?\s*\d*\s?\|( |$)|note: run with `RUST_BACKTRACE)/;

/** In the order of the output. Tests of one name, as in two packages, share an entry. */
export function failedTests(output: Buffer | undefined): readonly FailedTest[] {
  const lines = (output?.toString() ?? "")
    .split(/\r?\n/)
    .flatMap(withoutGoEvent)
    .map((line) => stripVTControlCharacters(line.slice(0, MAX_LINE_LENGTH)).trimEnd());
  const tests = new Map<string, FailedTest>();
  for (const [i, line] of lines.entries()) {
    for (const { pattern, read } of RUNNERS) {
      const match = pattern.exec(line);
      for (const found of match === null ? [] : read(match, lines, i)) {
        const { name, message } = tidied(found);
        const earlier = tests.get(name)?.message ?? [];
        const added = message.filter((one) => !earlier.includes(one));
        if (earlier.length < 2 * MAX_MESSAGE_LINES)
          tests.set(name, { name, message: [...earlier, ...added] });
      }
    }
    if (tests.size >= MAX_TESTS) break;
  }
  // A test of Go fails with its subtests.
  const names = [...tests.keys()];
  const isParent = ({ name, message }: FailedTest): boolean =>
    message.length === 0 && names.some((other) => other.startsWith(`${name}/`));
  return [...tests.values()].filter((test) => !isParent(test));
}

/** `go test -json` wraps each line of `go test -v`. */
function withoutGoEvent(line: string): readonly string[] {
  if (!line.startsWith('{"Time":') || !line.includes('"Action":')) return [line];
  try {
    const { Output: text } = JSON.parse(line) as { Output?: unknown };
    return typeof text === "string" ? [text] : [];
  } catch {
    return [line];
  }
}

function tidied({ name, message }: Found): FailedTest {
  const kept = message.filter((line) => line.trim() !== "" && !NOISE.test(line));
  const indent = Math.min(...kept.map((line) => line.search(/\S/)));
  // A test of Go logs before it fails, and the others begin with their error.
  const half = MAX_MESSAGE_LINES / 2;
  const shown =
    kept.length > MAX_MESSAGE_LINES + 1
      ? [...kept.slice(0, half), `${" ".repeat(indent)}…`, ...kept.slice(-half)]
      : kept;
  return {
    name: printable(clipped(name.trim(), MAX_NAME_LENGTH)),
    message: shown.map((line) => printableLines(clipped(line.slice(indent), MAX_MESSAGE_LENGTH))),
  };
}

const clipped = (text: string, length: number): string =>
  text.length > length ? `${text.slice(0, length)}…` : text;
