/**
 * What a run leaves behind: the rolling hash over all that it did, and the story of what happened
 * in lines for people. Only rare events (faults, leaders, phases) become lines.
 */
import { freshHash, type Hash, hashText, mixValue } from "./hash.ts";

export type Topic = "phase" | "fault" | "leader" | "cluster" | "node" | "raft" | "client" | "check";

export interface Line {
  readonly timeUs: number;
  readonly topic: Topic;
  readonly text: string;
}

export type OnLine = (line: Line, originUs?: number) => void;

/** Mutable: one for each run. */
export interface Trace {
  readonly hash: Hash;
  /** Whether the hash covers what messages and calls carry, besides their times and nodes. */
  hashesPayloads: boolean;
  /** The time that a report calls 0. In a deployment, that is the end of the setup. */
  originUs: number;
  readonly lines: Line[];
  /** Why Raft refused votes and rejected messages. Only `--verbose` shows them. */
  readonly raftLines: Line[];
  /** Told each line as it comes, where somebody watches. */
  readonly onLine: OnLine | undefined;
  /** The hash after each event, where two runs are to be compared. */
  readonly recording: Recording | undefined;
}

/** Mutable: one entry for each event, and one for the verdict. */
export interface Recording {
  readonly hashes: number[];
  /** The events in words. */
  readonly labels: string[];
}

export const traceOf = (onLine: OnLine | undefined, recorded: boolean): Trace => ({
  hash: freshHash(),
  hashesPayloads: true,
  originUs: 0,
  lines: [],
  raftLines: [],
  onLine,
  recording: recorded ? { hashes: [], labels: [] } : undefined,
});

export function narrate(trace: Trace, timeUs: number, topic: Topic, text: string): void {
  const line = { timeUs, topic, text };
  trace.lines.push(line);
  trace.onLine?.(line, trace.originUs);
}

/** Logs a line at the current time of `world`. */
export const narrateNow = (
  world: { readonly trace: Trace; readonly timeUs: number },
  topic: Topic,
  text: string,
): void => narrate(world.trace, world.timeUs, topic, text);

/** Ends the trace with what the run was judged to be: runs that only differ in that differ. */
export function close(trace: Trace, verdict: readonly unknown[], label: string): void {
  mixValue(trace.hash, verdict);
  trace.recording?.labels.push(label);
  trace.recording?.hashes.push(trace.hash.low);
}

export const traceText = (trace: Trace): string => hashText(trace.hash);

/** The line with the time that a report gives it. */
export const sinceOrigin = (line: Line, originUs: number): Line => ({
  ...line,
  timeUs: line.timeUs - originUs,
});

/** A line as it is printed. */
export const formatLine = (line: Line): string =>
  `${seconds(line.timeUs).padStart(10)}  ${line.topic.padEnd(7)}  ${line.text}`;

/** Virtual time for people: seconds with milliseconds. */
export const seconds = (timeUs: number): string => `${(timeUs / 1_000_000).toFixed(3)}s`;
