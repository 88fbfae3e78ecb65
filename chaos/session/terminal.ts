/** Prints the command's lines. On a terminal, a line below them shows the runs in progress. */
import { printableLines } from "../../runtime/printable.ts";

const REDRAW_EVERY_MS = 250;
const ERASE_LINE = "\r\x1b[K";

export class Terminal {
  #hasProgressLine = false;

  say(text: string): void {
    this.#erase();
    process.stdout.write(`${text}\n`);
  }

  sayError(text: string): void {
    this.#erase();
    process.stderr.write(`error: ${printableLines(text)}\n`);
  }

  /** From now on shows the text that `describe` returns, if the standard error is a terminal. */
  showProgress(describe: () => string): void {
    const { stderr } = process;
    if (!stderr.isTTY || process.env["TERM"] === "dumb") return;
    const redraw = (): void => {
      // A line that wraps could not be erased. A terminal of unknown width reports 0.
      const line = describe().slice(0, (stderr.columns || 80) - 1);
      if (line !== "" || this.#hasProgressLine) stderr.write(ERASE_LINE + line);
      this.#hasProgressLine = line !== "";
    };
    setInterval(redraw, REDRAW_EVERY_MS).unref();
    process.once("exit", () => this.#erase());
  }

  #erase(): void {
    if (this.#hasProgressLine) process.stderr.write(ERASE_LINE);
    this.#hasProgressLine = false;
  }
}
