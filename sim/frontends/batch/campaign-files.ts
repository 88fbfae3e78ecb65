/** What campaigns need of the machine they run on (`cli/sim/campaign/files.ts` for Node). */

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
  /** The version of the package. */
  readonly release: string;
  /** The commit, and whether files were modified since. Empty if unknown. */
  readonly commit: string;
  /** The version of Node with which it began. */
  readonly node: string;
}
