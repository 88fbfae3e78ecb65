/** Prints the command's lines. On a terminal, a line below them shows the runs in progress. */
import { printableLines } from "../../runtime/printable.ts";
import { canRedraw, ProgressLine } from "../../runtime/progress-line.ts";

const REDRAW_EVERY_MS = 250;

export class Terminal {
  readonly #line = new ProgressLine();

  say(text: string): void {
    this.#line.erase();
    process.stdout.write(`${text}\n`);
  }

  sayError(text: string): void {
    this.#line.erase();
    process.stderr.write(`error: ${printableLines(text)}\n`);
  }

  /** From now on shows the text that `describe` returns, if the standard error is a terminal. */
  showProgress(describe: () => string): void {
    if (!canRedraw(process.stderr)) return;
    setInterval(() => this.#line.show(describe()), REDRAW_EVERY_MS).unref();
    process.once("exit", () => this.#line.erase());
  }
}
