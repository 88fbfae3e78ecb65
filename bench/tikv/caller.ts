/** The process of `caller/`, which calls a cluster through client-go. */
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import type { Outcome } from "./step.ts";

/** As in `caller/rows.go` and `caller/history.go`. */
export const BATCH_ROWS = 250;
export const CHECKED_ROWS = 1000;

export class Caller implements AsyncDisposable {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #lines: AsyncIterator<string, undefined>;

  constructor(binary: string, args: readonly string[]) {
    this.#child = spawn(binary, args, { stdio: ["pipe", "pipe", "inherit"] });
    // `#outcome` reports the end of the process.
    this.#child.stdin.on("error", () => {});
    this.#lines = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
  }

  /** Makes the call `calls` times. */
  times(call: string, callers: number, calls: number): Promise<Outcome> {
    this.#child.stdin.write(`${JSON.stringify({ call, callers, calls })}\n`);
    return this.#outcome();
  }

  /**
   * Repeats the call until `work` has ended, and keeps the directory `evict` out of the page cache.
   */
  async during(
    call: string,
    callers: number,
    work: () => Promise<unknown>,
    evict?: string,
  ): Promise<Outcome> {
    this.#child.stdin.write(`${JSON.stringify({ call, callers, evict })}\n`);
    await work().finally(() => this.#child.stdin.write("stop\n"));
    return this.#outcome();
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill();
    return Promise.resolve();
  }

  async #outcome(): Promise<Outcome> {
    const { value } = await this.#lines.next();
    if (value === undefined) throw new Error("the Go program has ended");
    return JSON.parse(value) as Outcome;
  }
}
