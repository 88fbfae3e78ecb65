/** Prints the progress of long work, such as a backup, on standard error. */
import type { Progress } from "../../backup/core/ports.ts";
import { printable } from "../../runtime/printable.ts";
import { canRedraw, ProgressLine } from "../../runtime/progress-line.ts";

const TERMINAL_INTERVAL_MS = 250;
const LOG_INTERVAL_MS = 5000;

/**
 * Shows `describe()` from time to time, until the returned function is called. Short work shows
 * nothing.
 */
export function reportProgress(describe: () => string): () => void {
  const line = new ProgressLine();
  const timer = canRedraw(process.stderr)
    ? setInterval(() => line.show(describe()), TERMINAL_INTERVAL_MS)
    : setInterval(() => process.stderr.write(`${printable(describe())}\n`), LOG_INTERVAL_MS);
  return () => {
    clearInterval(timer);
    line.erase();
  };
}

export class ProgressPrinter {
  #end: (() => void) | undefined;

  begin(progress: Readonly<Progress>): void {
    this.end();
    // Following the log has no end, and reports its own progress.
    if (progress.phase === "following") return;
    const startMs = performance.now();
    const stop = reportProgress(() => lineOf(progress, startMs));
    this.#end = () => {
      stop();
      process.stderr.write(`${lineOf(progress, startMs)}\n`);
    };
  }

  end(): void {
    this.#end?.();
    this.#end = undefined;
  }
}

function lineOf({ phase, total, done, keys, bytes }: Readonly<Progress>, startMs: number): string {
  const seconds = Math.max(performance.now() - startMs, 1) / 1000;
  const unit = phase === "checking files" || phase === "reading the log" ? "file" : "range";
  const amount = `, ${plural(keys, "key")}, ${formatSize(bytes)}, ${formatSize(bytes / seconds)}/s`;
  return `${phase}: ${done} of ${plural(total, unit)}${keys === 0 ? "" : amount}`;
}

export const warn = (text: string): void => console.error(`warning: ${printable(text)}`);

export const plural = (count: number, noun: string): string =>
  `${count.toLocaleString("en-US")} ${noun}${count === 1 ? "" : "s"}`;

/** Such as "1,200 of 5,000 keys". */
export const counted = (done: number, total: number | undefined, noun: string): string =>
  total === undefined
    ? plural(done, noun)
    : `${done.toLocaleString("en-US")} of ${plural(total, noun)}`;

export function formatSize(bytes: number): string {
  const units = ["B", "kB", "MB", "GB", "TB"];
  const power = Math.min(Math.floor(Math.log10(Math.max(bytes, 1)) / 3), units.length - 1);
  return `${(bytes / 1000 ** power).toFixed(power === 0 ? 0 : 1)} ${units[power]}`;
}
