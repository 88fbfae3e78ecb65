/** Reads a script in the subset of mysqltest's language that TiDB uses, and its result file. */

export interface Step {
  readonly line: number;
  /** "query", or the name of a directive. */
  readonly command: string;
  readonly text: string;
}

/** Not `String.trim`, which would take the byte 0xA0 for a space. */
const trim = (text: string): string => text.replace(/^[\t\r ]+|[\t\r ]+$/g, "");

/** A statement ends with a line that ends in a semicolon, or before a comment or a directive. */
export function parseScript(source: string): Step[] {
  const steps: Step[] = [];
  let pending: string[] = [];
  const end = (line: number): void => {
    const statement = pending.join("\n");
    const [, command = "query", text = statement] =
      /^(connect|connection|disconnect)\b *(.*?) *;$/.exec(statement) ?? [];
    if (statement !== "" && statement !== ";") steps.push({ line, command, text });
    pending = [];
  };
  const lines = source.split("\n").map(trim);
  for (const [index, text] of lines.entries()) {
    if (text.startsWith("#") || text.startsWith("--")) end(index);
    else if (text !== "") pending.push(text);
    if (text.endsWith(";")) end(index + 1);
    if (!text.startsWith("--")) continue;
    const [, command = "", rest = ""] = /^-- *(\w*) *(.*)/.exec(text) ?? [];
    steps.push({ line: index + 1, command: command.toLowerCase(), text: rest });
  }
  end(lines.length);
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
