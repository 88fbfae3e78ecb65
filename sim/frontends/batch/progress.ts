/** Shows progress: an updating line or bar on a terminal, and occasional lines elsewhere. */
import type { Host } from "./host.ts";
import { replayCommand, type RunName, type Summary } from "./summary.ts";
import { formatLine, type OnLine, sinceOrigin } from "../../base/trace/trace.ts";
import { formatNumber } from "./table.ts";
import { displayName } from "../../base/labels.ts";
import { kindNote } from "../../checkers/check-kinds.ts";

/** Clears the current line, on a terminal. */
export function clearLine(host: Host): void {
  if (host.isTerminal) host.showProgress("");
}

export const failureText = (
  run: RunName,
  { check, text }: Pick<Summary, "check" | "text">,
): string =>
  `FAIL ${run.scenario} seed=${run.seed}: ${displayName(check)}: ${text.split("\n")[0]}${kindNote(check)}\n` +
  `     ${replayCommand(run)}\n`;

/** Shows the latest log line of a run. Undefined without a terminal. */
export function passingLine(host: Host): OnLine | undefined {
  if (!host.isTerminal) return undefined;
  return (line, originUs = 0) => host.showProgress(formatLine(sinceOrigin(line, originUs)));
}

/** Progress lines of a batch without a terminal. */
const LINES = 20;
/** A bar is drawn at most this often. */
const REDRAW_MS = 100;

/** Whether it is time for a line, now that so many runs are done. */
export const isLineDue = (done: number, total: number): boolean =>
  Math.floor((LINES * done) / total) > Math.floor((LINES * (done - 1)) / total);

/**
 * Writes over the line of a terminal: a bar for the fraction that is done, and a text behind it.
 */
export function drawBar(host: Host, done: number, total: number, text: string): void {
  const room = Math.max(1, host.columns - 1);
  const width = Math.max(5, Math.min(40, room - text.length - 3));
  const filled = Math.min(width, Math.floor((width * done) / total));
  host.showProgress(`[${"#".repeat(filled)}${".".repeat(width - filled)}] ${text}`);
}

/** Returns what to call for each finished run of a batch. */
export function progressOf(host: Host, total: number): (summary: Summary) => void {
  let done = 0;
  let failed = 0;
  let drawnMs = -REDRAW_MS;
  const startMs = host.elapsedMs();
  const rate = (): string => {
    const seconds = Math.max(0.001, (host.elapsedMs() - startMs) / 1000);
    return `${(done / seconds).toFixed(1)} runs/s`;
  };
  return (summary) => {
    done += 1;
    if (!summary.passed) {
      failed += 1;
      clearLine(host);
      host.write(failureText(summary, summary));
    }
    if (host.isTerminal) {
      const nowMs = host.elapsedMs();
      if (done < total && nowMs - drawnMs < REDRAW_MS) return;
      drawnMs = nowMs;
      drawBar(host, done, total, `${done}/${total}, ${failed} failed, ${rate()}`);
    } else if (isLineDue(done, total)) {
      host.write(`${formatNumber(done)} of ${formatNumber(total)} runs, ${failed} failed\n`);
    }
  };
}
