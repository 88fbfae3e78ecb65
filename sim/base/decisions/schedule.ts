/**
 * What a run is made of, apart from its scenario and seed: which decisions are left to the seed,
 * and which are explicit. Plain data, kept in files (`schedule-file.ts`).
 */
import type { Latency } from "../latency.ts";
import type { Choice, Choices } from "../random.ts";

export interface Schedule {
  /**
   * The decisions that the seed makes, each as its name or the part of it before a slash. `clock`
   * stands for all clocks, and `*` for everything.
   */
  readonly drawn: readonly string[];
  /** Settings of the cluster, by name (`knobs.ts`), and `network`: how links behave. */
  readonly settings?: Readonly<Record<string, Setting>> | undefined;
  readonly strikes: readonly PlannedFaultEvent[];
  /** The only operations of those clients whose operations are not in `drawn`. */
  readonly operations: readonly PlannedOperation[];
  /** The delays, losses and duplications of single messages. They override those of the seed. */
  readonly fates: readonly PlannedDelivery[];
  /** When faults and clients end, where that is earlier than the scenario says. */
  readonly safetyUs?: number | undefined;
  /**
   * Servers pass messages without encoding them. That is faster, but gives another run, because all
   * messages then have the same size on a slow link.
   */
  readonly byReference?: true | undefined;
}

export interface ScheduleFile {
  readonly scenario: string;
  readonly seed: string;
  /** The check that was violated, and how; empty where none was. */
  readonly check: string;
  readonly text: string;
  /** When it was violated. Only the kept schedules of planted bugs record it. */
  readonly failedUs?: number;
  readonly schedule: Schedule;
}

export type Setting = Choice | NetworkProfile;

/** Plain data. Its other fields are known to the fault of this type. */
export interface StoredFaultEvent {
  readonly type: string;
}

/** A fault event and when it falls. Times in virtual microseconds. */
export interface PlannedFaultEvent {
  readonly name: string;
  readonly atUs: number;
  readonly lastsUs: number;
  /** The second form admits object literals with their fields. */
  readonly strike: StoredFaultEvent | (StoredFaultEvent & Readonly<Record<string, unknown>>);
}

/** The operation of a client with this number, begun then or when the one before it has ended. */
export interface PlannedOperation {
  readonly client: string;
  readonly number: number;
  readonly atUs: number;
  /** What it does. What is not said is drawn by the seed. */
  readonly choices?: Choices;
  /** How it ended when the schedule was made: `ok`, `refused`, `unknown`; none while it went on. */
  readonly outcomes?: readonly string[];
}

/** How long the copies of a message are on the way, and whether the link's order counts. */
export interface PlannedDelivery {
  /** The message's lane (`net/FROM>TO/TYPE`), and its number in that lane. */
  readonly lane: string;
  readonly number: number;
  readonly held: boolean;
  readonly delays: readonly number[];
}

/** Everything is drawn: the run of the seed as it is. */
export const WHOLE: Schedule = { drawn: ["*"], strikes: [], operations: [], fates: [] };

/** The run of the seed, as the flags of a command name it. */
export const wholeRun = (byReference: boolean): Schedule =>
  byReference ? { ...WHOLE, byReference } : WHOLE;

/** Answers whether a name is among those that a schedule leaves to the seed. */
export interface DrawnNames {
  readonly has: (name: string) => boolean;
}

export function drawnNames(patterns: readonly string[]): DrawnNames {
  if (patterns.includes("*")) return { has: () => true };
  const known = new Set(patterns);
  const has = (name: string): boolean => {
    if (known.has(name)) return true;
    for (let at = name.lastIndexOf("/"); at > 0; at = name.lastIndexOf("/", at - 1)) {
      if (known.has(name.slice(0, at))) return true;
    }
    return false;
  };
  return { has };
}

/** How the links behave while nobody cuts them. Chances in millionths of a message. */
export interface NetworkProfile {
  readonly latency: Latency;
  readonly loss: number;
  readonly duplication: number;
  /** Whether the messages of one link arrive in the order in which they were sent. */
  readonly ordered: boolean;
  /** Bytes a link carries in a millisecond; 0 is no limit. */
  readonly bytesPerMs: number;
}
