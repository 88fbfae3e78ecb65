/** Judges runs of the test runner on another system. */
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";

/** The runner's arguments for each run: the given paths, or the fast tests and then whole uses. */
export const runsOf = (paths: readonly string[]): readonly (readonly string[])[] =>
  paths.length > 0 ? [paths] : [[], ["--medium"], ["systems/uses"]];

export class Verdict {
  passed = 0;
  failed = 0;
  #inapplicable = 0;
  readonly #reasons: readonly string[];
  readonly #print: (line: string) => void;

  /** A skip fails unless it has one of `reasons`. */
  constructor(reasons: readonly string[], print: (line: string) => void = console.log) {
    this.#reasons = reasons;
    this.#print = print;
  }

  async follow(runner: ChildProcess): Promise<void> {
    const exit = once(runner, "exit").then(() => runner.exitCode);
    await this.add(createInterface({ input: runner.stdout! }), exit);
  }

  async add(
    lines: AsyncIterable<string> | Iterable<string>,
    status: Promise<unknown>,
  ): Promise<void> {
    let counts: readonly number[] = [];
    let allowed = 0;
    for await (const line of lines) {
      const closing = /^(\d+) passed, (\d+) failed, (\d+) skipped$/.exec(line);
      if (closing !== null) counts = closing.slice(1).map(Number);
      const isAllowed =
        line.startsWith("skipped ") && this.#reasons.some((one) => line.endsWith(`: ${one}`));
      if (isAllowed) allowed += 1;
      this.#print(isAllowed || closing !== null ? `# ${line}` : line);
    }
    const [passed = 0, failed = 1, skipped = 0] = counts;
    this.passed += passed;
    this.failed += Math.max(failed + Math.max(skipped - allowed, 0), (await status) === 0 ? 0 : 1);
    this.#inapplicable += allowed;
  }

  /** Prints the closing line of a step of `.ci/release`, and returns the exit status. */
  conclude(): number {
    this.#print(`# ${this.#inapplicable} tests do not apply to this system`);
    this.#print(`${this.passed} passed, ${this.failed} failed`);
    return this.failed === 0 ? 0 : 1;
  }
}
