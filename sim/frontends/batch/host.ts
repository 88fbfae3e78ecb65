/**
 * What the command needs of the machine it runs on. The command itself is as pure as the rest of
 * the simulator; `simhost/cli/sim.ts` gives it Node.
 */
import type { Drain } from "../../kernel/world.ts";
import type { Job, Summary } from "./summary.ts";

export type PictureWritten = Attempted<{ bytes: number }>;

export interface Host {
  write(text: string): void;
  writeError(text: string): void;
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

/** A pool of workers that run seeds in parallel. */
export interface Workers {
  /** How many jobs may be under way at once; others wait. */
  readonly count: number;
  /** `done` is called once, also where the worker has died, which fails the job. */
  run(job: Job, done: (summary: Summary) => void): void;
  /** No more jobs come. */
  end(): void;
  /** Kills the workers. Running jobs get no callback. */
  stop(): void;
}

/** A campaign's directory, locked until it is closed. */
export interface CampaignFiles {
  /** The journal's lines, without their ends. One that was not finished is cut off before. */
  readonly lines: Iterable<string>;
  /** Adds whole lines to the journal. Says what is wrong where that failed. */
  append(text: string): string | undefined;
  /** Syncs the journal. */
  sync(): string | undefined;
  /** Replaces a file atomically. */
  write(name: string, text: string): string | undefined;
  close(): void;
}

/** What something gives where it works, or else the problem in words. */
export type Attempted<Fields> =
  ({ readonly ok: true } & Readonly<Fields>) | { readonly ok: false; readonly problem: string };

export type CampaignOpened = Attempted<{ files: CampaignFiles }>;

/** What campaigns need of the machine (`simhost/campaign/files.ts` for Node). */
export interface CampaignHost {
  /** A hash of the running code: sixteen hexadecimal digits. */
  build(): string;
  /** Where that code comes from, and what time it is. */
  origin(): Origin;
  /** Creates and locks a directory. Fails if it holds anything but a campaign. */
  open(directory: string): CampaignOpened;
  /** Reads the journal of another campaign, which may be running. */
  read(directory: string): Attempted<{ lines: Iterable<string> }>;
  /** A directory for reports alone, made where there is none. */
  openReports(directory: string): CampaignOpened;
  /** A self-contained page; `body` is HTML. */
  page(title: string, body: string): string;
  /** Calls `act` periodically. Returns a function that stops it. */
  every(periodMs: number, act: () => void): () => void;
  /** `act` is called once, when the process is asked to stop; the second time stops it. */
  onInterrupt(act: () => void): void;
}

/** The build and the start time of a campaign, for its report. */
export interface Origin {
  /** When the campaign began: a date and time as in ISO 8601. */
  readonly begun: string;
  /** Of the package. */
  readonly release: string;
  /** The commit, and whether files were modified since. Empty if unknown. */
  readonly commit: string;
  /** The version of Node with which it began. */
  readonly node: string;
}
