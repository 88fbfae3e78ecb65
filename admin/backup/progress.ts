/** Prints the progress of a backup or restore on standard error. */
import type { Progress } from "../../engine/client/backup/ports.ts";
import { printable } from "../../runtime/printable.ts";
import { canRedraw, ProgressLine } from "../../runtime/progress-line.ts";

const TERMINAL_INTERVAL_MS = 250;
const LOG_INTERVAL_MS = 5000;

export class ProgressPrinter {
  #phase: { readonly progress: Readonly<Progress>; readonly startMs: number } | undefined;
  readonly #line = new ProgressLine();
  #timer: NodeJS.Timeout | undefined;

  begin(progress: Readonly<Progress>): void {
    this.end();
    // It has no end, and its own reports.
    if (progress.phase === "following") return;
    this.#phase = { progress, startMs: performance.now() };
    const intervalMs = canRedraw(process.stderr) ? TERMINAL_INTERVAL_MS : LOG_INTERVAL_MS;
    this.#timer = setInterval(() => this.#print(false), intervalMs);
  }

  end(): void {
    clearInterval(this.#timer);
    this.#print(true);
    this.#phase = undefined;
  }

  #print(isLast: boolean): void {
    if (this.#phase === undefined) return;
    const { phase, total, done, keys, bytes } = this.#phase.progress;
    const seconds = Math.max(performance.now() - this.#phase.startMs, 1) / 1000;
    const unit = phase === "checking files" || phase === "reading the log" ? "file" : "range";
    const amount = `, ${plural(keys, "key")}, ${formatSize(bytes)}, ${formatSize(bytes / seconds)}/s`;
    const line = `${phase}: ${done} of ${plural(total, unit)}${keys === 0 ? "" : amount}`;
    if (canRedraw(process.stderr) && !isLast) return this.#line.show(line);
    this.#line.erase();
    process.stderr.write(`${line}\n`);
  }
}

export const warn = (text: string): void => console.error(`warning: ${printable(text)}`);

export const plural = (count: number, noun: string): string =>
  `${count.toLocaleString("en-US")} ${noun}${count === 1 ? "" : "s"}`;

export function formatSize(bytes: number): string {
  const units = ["B", "kB", "MB", "GB", "TB"];
  const power = Math.min(Math.floor(Math.log10(Math.max(bytes, 1)) / 3), units.length - 1);
  return `${(bytes / 1000 ** power).toFixed(power === 0 ? 0 : 1)} ${units[power]}`;
}
