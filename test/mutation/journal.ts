/** Finished mutants, one line of JSON each, so that an interrupted sample can be resumed. */
import { appendFileSync, readFileSync } from "node:fs";
import type { Result } from "./trial.ts";

interface Line {
  readonly conditions: string;
  readonly id: string;
  readonly result: Result;
}

export class Journal {
  readonly #path: string;
  readonly #conditions: string;
  readonly #results = new Map<string, Result>();

  /** Ignores results that were obtained under other `conditions`. Creates a missing file. */
  constructor(path: string, conditions: string) {
    this.#path = path;
    this.#conditions = conditions;
    const text = readFileSync(path, { encoding: "utf8", flag: "a+" });
    if (text !== "" && !text.startsWith('{"conditions"'))
      throw new Error(`${path} is not a mutation journal`);
    if (text !== "" && !text.endsWith("\n")) appendFileSync(path, "\n");
    for (const line of text.split("\n").map(parseLine)) {
      if (line?.conditions === conditions) this.#results.set(line.id, line.result);
    }
  }

  get(id: string): Result | undefined {
    return this.#results.get(id);
  }

  add(id: string, result: Result): void {
    const line: Line = { conditions: this.#conditions, id, result };
    appendFileSync(this.#path, `${JSON.stringify(line)}\n`);
  }
}

/** Undefined for a line that an interruption has cut short. */
function parseLine(text: string): Line | undefined {
  try {
    return JSON.parse(text) as Line;
  } catch {
    return undefined;
  }
}
