/** The last line of a terminal, which a command redraws to show its progress. */
import { printable } from "./printable.ts";

export const ERASE_LINE = "\r\x1b[K";

type Stream = Pick<NodeJS.WriteStream, "isTTY" | "columns" | "write">;

/** A pipe, a file and a dumb terminal get no line of progress. */
export const canRedraw = (stream: Stream): boolean =>
  stream.isTTY && process.env["TERM"] !== "dumb";

export class ProgressLine {
  readonly #stream: Stream;
  #isShown = false;

  constructor(stream: Stream = process.stderr) {
    this.#stream = stream;
  }

  /** Replaces the line. Call `erase` before any other output. */
  show(text: string): void {
    if (!canRedraw(this.#stream)) return;
    // A line that wraps could not be erased. A terminal of unknown width reports 0.
    const line = printable(text).slice(0, (this.#stream.columns || 80) - 1);
    if (line !== "" || this.#isShown) this.#stream.write(ERASE_LINE + line);
    this.#isShown = line !== "";
  }

  erase(): void {
    this.show("");
  }
}
