/** How each test runner names a failed test, and where it puts that test's message. */

export interface Found {
  /** Equal in each run in which the test fails, so it has no duration or number. */
  readonly name: string;
  readonly message: readonly string[];
}

type Lines = readonly string[];

interface Runner {
  readonly pattern: RegExp;
  /** For the line at `index`, which matches. */
  readonly read: (match: RegExpExecArray, lines: Lines, index: number) => readonly Found[];
}

/** A message is sought in so many lines after its test's name, and so many before it. */
const LINES_AFTER = 200;
const LINES_BEFORE = 5000;

/** The lines after `index`, up to the first that matches `end`. */
function until(lines: Lines, index: number, end: RegExp): Lines {
  const next = lines.slice(index + 1, index + 1 + LINES_AFTER);
  const length = next.findIndex((line) => end.test(line));
  return length < 0 ? next : next.slice(0, length);
}

/** The first group is the name, and the message follows. */
const followed = (pattern: RegExp, end: RegExp): Runner => ({
  pattern,
  read: ([, name], lines, index) => [{ name: name!, message: until(lines, index, end) }],
});

/** The index of the nearest earlier line that passes, or -1. */
function previous(lines: Lines, index: number, passes: (line: string) => boolean): number {
  for (let i = index - 1; i >= Math.max(0, index - LINES_BEFORE); i--)
    if (passes(lines[i]!)) return i;
  return -1;
}

/** With `-v`, a message comes before its test's result, after a line that names the test. */
function earlierGoMessage(name: string, lines: Lines, index: number): Lines {
  const start = previous(lines, index, (line) => line === `=== RUN   ${name}`);
  if (start < 0) return [];
  let current = name;
  return lines.slice(start + 1, index).filter((line) => {
    current = /^=== \w+\s+(\S*)/.exec(line)?.[1] ?? (/^\s*--- [A-Z]+: /.test(line) ? "" : current);
    return current === name && line.startsWith("    ");
  });
}

const GO: readonly Runner[] = [
  {
    // The result follows any output that has not ended its line.
    pattern: /--- FAIL: (\S+) \([\d.]+s\)$/,
    read([, name = ""], lines, index) {
      const later = until(lines, index, /^\s*--- [A-Z]+: |^(?! {4}|panic: )/);
      return [{ name, message: [...earlierGoMessage(name, lines, index), ...later] }];
    },
  },
  {
    pattern: /^panic: test timed out after /,
    read: ({ input }, lines, index) =>
      until(lines, index, /^(?!\t)/)
        .flatMap((line) => /^\t\t(\S+) \(/.exec(line)?.[1] ?? [])
        .map((name) => ({ name, message: [input] })),
  },
];

const RUST: readonly Runner[] = [
  followed(/^test (\S+|\S+ - .*\(line \d+\))(?: - should panic)? \.\.\. FAILED$/, /^/),
  followed(/^(\S+) --- FAILED$/, /^/),
  {
    // The list at the end. With `--nocapture` a test has no section, but its thread has its name.
    pattern: /^test result: FAILED\./,
    read(_, lines, index) {
      const list = previous(lines, index, (line) => line === "failures:");
      return (list < 0 ? [] : lines.slice(list + 1, index - 1)).map((line) => {
        const name = line.trim();
        const isPanic = (one: string): boolean => one.startsWith(`thread '${name}' `);
        const panic = previous(lines, list, isPanic);
        const section = previous(lines, list, (one) => one === `---- ${name} stdout ----`);
        const end = /^(---- |failures:|note: |stack backtrace:|test |FAILED$)/;
        if (panic >= 0) return { name, message: [lines[panic]!, ...until(lines, panic, end)] };
        return { name, message: section < 0 ? [] : until(lines, section, end) };
      });
    },
  },
];

const PYTHON: readonly Runner[] = [
  // pytest with `-v`.
  followed(/^(\S+\.py::.*?) (?:FAILED|ERROR) +\[ *\d+%\]$/, /^/),
  {
    // pytest's summary cuts a message to the width of a terminal, so that is taken from its
    // section.
    pattern: /^(?:FAILED|ERROR) (\S+\.py(?:::[^\s[]+(?:\[.*?\])?)?)(?: - (.*))?$/,
    read([, name = "", short = ""], lines, index) {
      const title = ` ${name.split("::").slice(1).join(".") || name} _`;
      const section = previous(
        lines,
        index,
        (line) => line.startsWith("_") && line.includes(title),
      );
      const body =
        section < 0 ? [] : until(lines, section, /^(_+ \w.* _+|=+ .* =+|-+ Captured .*)$/);
      const errors = body.flatMap((line) => /^E( .*)/.exec(line)?.[1] ?? []);
      return [{ name, message: errors.length > 0 ? errors : [short] }];
    },
  },
  {
    // unittest. The message is the last frame of the traceback, and what follows that.
    pattern: /^(?:FAIL|ERROR): (\w+ \([\w.]+\).*)/,
    read([, name = ""], lines, index) {
      if (!lines[index - 1]?.startsWith("======")) return [];
      const body = until(lines, index + 1, /^(={70}|-{70})$/);
      const frame = body.findLastIndex((line) => line.startsWith('  File "'));
      const rest = body.slice(frame + 1).filter((line) => !line.startsWith("    "));
      return [{ name, message: [body[frame]?.trim() ?? "", ...rest] }];
    },
  },
];

const JAVA: readonly Runner[] = [
  {
    // Surefire. The line for a whole class has the same end.
    pattern:
      /^(?:\[ERROR\] )?(?!.*Tests run: )(\S.*?)(?: --| ) Time elapsed: .*<<< (?:FAILURE|ERROR)!$/,
    read(match, lines, index) {
      const start = previous(lines, index, (line) => line.includes("Tests run: "));
      // Before version 3, a test of JUnit 5 is named without its class.
      const suite = /[.(]/.test(match[1]!) ? undefined : / in (\S+)$/.exec(lines[start] ?? "")?.[1];
      const name = suite === undefined ? match[1]! : `${suite}.${match[1]}`;
      return [{ name, message: until(lines, index, /^(\[[A-Z]+\]|$)/) }];
    },
  },
  // Gradle.
  followed(/^([^\s>].* > .+) FAILED$/, /^(?! {4})/),
];

const NODE: readonly Runner[] = [
  {
    // `node --test`. Only the list at its end tells a test from a suite.
    pattern: /^✖ (.*) \([\d.]+ms\)$/,
    read: ([, name = ""], lines, index) =>
      lines[index - 1]?.startsWith("test at ")
        ? [{ name, message: until(lines, index, /^\S|^\s+at /) }]
        : [],
  },
  {
    // TAP, as from `node --test --test-reporter=tap`.
    pattern: /^\s*not ok \d+ (?:- )?(?!.*# (?:todo|skip))(.+)/i,
    read([, name = ""], lines, index) {
      const body = until(lines, index, /^\s*(\.\.\.$|(not )?ok \d|stack:|code:|# )|^\S/);
      if (body.some((line) => line.endsWith("'subtestsFailed'"))) return [];
      const isDetail = /^\s*(---$|(duration_ms|type|location|failureType):|error: \|-$)/;
      return [{ name, message: body.filter((line) => !isDetail.test(line)) }];
    },
  },
  // Jest.
  followed(/^ {2}● (?!Console$)(.+)/, /^ {0,2}\S|^\s+>? ?\d+ \|/),
  // Vitest.
  followed(/^ FAIL {2}(\S.* > .+|\S+ \[ .+ \])$/, /^(⎯| ❯ | FAIL )/),
  {
    // Mocha. The name takes several lines, of which the last ends with a colon.
    pattern: /^ {2}\d+\) (.+)/,
    read([, first = ""], lines, index) {
      const next = until(lines, index, /^ {2}\d+\) |^\s+at /);
      const length = first.endsWith(":") ? 0 : next.findIndex((line) => line.endsWith(":")) + 1;
      const words = [first, ...next.slice(0, length)].map((line) => line.trim());
      if (!words.at(-1)!.endsWith(":")) return [];
      const list = previous(lines, index, (line) => /^ {2}\d+ (failing|passing)/.test(line));
      if (!lines[list]?.endsWith("failing")) return [];
      if (next.slice(0, length).some((line) => !line.startsWith("       "))) return [];
      return [{ name: words.join(" › ").slice(0, -1), message: next.slice(length) }];
    },
  },
  {
    // uvu.
    pattern: /^ {3}FAIL {2}(?:(.*?) {2})?"(.*)"$/,
    read: ([, suite, title = ""], lines, index) => [
      {
        name: suite ? `${suite} › ${title}` : title,
        message: until(lines, index, /^ {0,3}\S|^\s+at /),
      },
    ],
  },
];

export const RUNNERS: readonly Runner[] = [...GO, ...RUST, ...PYTHON, ...JAVA, ...NODE];
