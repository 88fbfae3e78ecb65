/** Reads a script in the subset of mysqltest's language that TiDB uses, and its result file. */

export interface Step {
  readonly line: number;
  /** "query", or the name of a directive. */
  readonly command: string;
  readonly text: string;
}

/** Not `String.trim`, which would take the byte 0xA0 for a space. */
const trim = (text: string): string => text.replace(/^[\t\r ]+|[\t\r ]+$/g, "");

export function parseScript(source: string): Step[] {
  const steps: Step[] = [];
  let pending = "";
  for (const [index, text] of source.split("\n").map(trim).entries()) {
    const line = index + 1;
    if (text === "" || text.startsWith("#")) continue;
    if (text.startsWith("--")) {
      const [, command = "", rest = ""] = /^-- *(\w*) *(.*)/.exec(text) ?? [];
      steps.push({ line, command: command.toLowerCase(), text: rest });
      continue;
    }
    pending += pending === "" ? text : `\n${text}`;
    const end = pending.lastIndexOf(";") + 1;
    if (end === 0) continue;
    const statement = pending.slice(0, end);
    const [, command = "query", rest = statement] =
      /^(connect|connection|disconnect)\b *(.*?) *;$/.exec(statement) ?? [];
    if (statement !== ";") steps.push({ line, command, text: rest });
    pending = trim(pending.slice(end)).replace(/^#.*/, "");
  }
  // The last statement needs no semicolon.
  if (pending !== "")
    steps.push({ line: source.split("\n").length, command: "query", text: pending });
  return steps;
}

/** A result file repeats each statement before its output. Returns the output of each. */
export function expectedOutputs(steps: readonly Step[], result: string): Map<Step, string> {
  const echoed = steps.filter(({ command }) => command === "query" || command === "echo");
  const outputs = new Map<Step, string>();
  let at = 0;
  for (const [i, step] of echoed.entries()) {
    if (!result.startsWith(`${step.text}\n`, at))
      throw new Error(`the result file lacks line ${step.line}`);
    const start = at + step.text.length + 1;
    const next = echoed[i + 1];
    at = next === undefined ? result.length : result.indexOf(`\n${next.text}\n`, start - 1) + 1;
    outputs.set(step, result.slice(start, at));
  }
  return outputs;
}

/** Applies `replace_regex /pattern/replacement/ ...`. */
export function replaceByRegex(value: string, rules: string): string {
  let result = value;
  for (const [, pattern = "", replacement = ""] of rules.matchAll(
    /\/((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\//g,
  )) {
    const regexp = new RegExp(pattern.replaceAll("(?P<", "(?<"), "g");
    result = result.replace(
      regexp,
      replacement.replaceAll("\\/", "/").replace(/\$([a-z]+)/g, "$$<$1>"),
    );
  }
  return result;
}

/** Applies `replace_column NUMBER TEXT ...`. */
export function replaceColumns(row: readonly string[], rules: string): string[] {
  const texts = new Map(
    Array.from(rules.matchAll(/(\d+) +(\S+)/g), ([, n, text]) => [Number(n), text]),
  );
  return row.map((value, i) => texts.get(i + 1) ?? value);
}
