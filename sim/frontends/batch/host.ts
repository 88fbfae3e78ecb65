/**
 * What the command needs of the machine it runs on. The command itself is as pure as the rest of
 * the simulator; `cli/sim/sim.ts` gives it Node.
 */
import type { Attempted, CampaignHost } from "./campaign-files.ts";
import type { Drain } from "../../kernel/world.ts";
import type { Workers } from "./workers.ts";

export type PictureWritten = Attempted<{ bytes: number }>;

export interface Host {
  write(text: string): void;
  writeError(text: string): void;
  /** Replaces the line of progress of a terminal. An empty text erases it. */
  showProgress(text: string): void;
  /** Names `activity` on standard error after each long silence, until the result is called. */
  showActivity?(activity: string): () => void;
  /** Whether what is written is seen as it comes, and may be written over. */
  readonly isTerminal: boolean;
  /** Characters in a line of the terminal. */
  readonly columns: number;
  /** Milliseconds of a clock that goes forward: for `wall=` only. */
  elapsedMs(): number;
  /** One turn of the host's event loop, after all pending promise continuations. */
  readonly drain: Drain;
  /**
   * Passes input lines to `answer` until it returns false or the input ends. Ctrl-C calls
   * `interrupt` during an answer, and ends the input at the prompt.
   */
  readLines(
    prompt: () => string,
    answer: (line: string) => Promise<boolean>,
    interrupt: () => void,
  ): Promise<void>;
  /** Worker processes, at most so many at once. A worker that dies fails its job. */
  startWorkers(count: number): Workers;
  /** Reads a text file, and converts UTF-16 to UTF-8. */
  readFile(path: string): Attempted<{ bytes: Uint8Array }>;
  /** What is wrong, where the file cannot be written. */
  writeFile(path: string, content: string | Uint8Array): string | undefined;
  /** Writes a page that shows a timeline (`timeline/codec.ts`); gives its size in bytes. */
  writePicture(path: string, title: string, timeline: Uint8Array): PictureWritten;
  /** Writes the live page as one file. */
  writeWeb(path: string): PictureWritten;
  /**
   * Serves the live page on a port of this machine, 0 for any, until the process is told to stop.
   * `onReady` is told the address. Resolves with what was wrong, if anything was.
   */
  serveWeb(port: number, onReady: (address: string) => void): Promise<string | undefined>;
  /** Campaign directories, timers and the stop signal. */
  readonly campaigns: CampaignHost;
}

/** Tells the user what is wrong, and gives the exit status. */
export function refuse(host: Host, problem: string, status: number): number {
  host.writeError(`sim: ${problem}\n`);
  return status;
}
