/** What a program has asked of its clients and what it got, as data. Only a report formats it. */
import type { Key } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import type { Cluster } from "../../client/core/routing/cluster.ts";
import { isBesideRecords, isDefinitionKey } from "../../sim/frontends/proptest/collection-keys.ts";
import type { CallStack } from "../callers.ts";

/** The most steps of an activity, pairs of a scan, and bytes of a value that are kept. */
export const MAX_STEPS = 1000;
export const MAX_PAIRS = 1000;
export const MAX_VALUE_BYTES = 4096;

/** A copy of a value, or of its beginning. */
export interface Value {
  readonly bytes: Uint8Array;
  readonly length: number;
}

export const copyOf = (bytes: Uint8Array | undefined): Value | undefined =>
  bytes && { bytes: bytes.slice(0, MAX_VALUE_BYTES), length: bytes.length };

export const isCopyOf = (value: Value | undefined, bytes: Uint8Array | undefined): boolean =>
  value?.length === bytes?.length && (value?.bytes.every((byte, i) => byte === bytes![i]) ?? true);

/** A read has used a timestamp between these two. They are equal for a read of a snapshot. */
export type ReadWindow = readonly [from: bigint, to: bigint];

export interface Get {
  readonly type: "get" | "getForUpdate";
  readonly key: Key;
  readonly value: Value | undefined;
  readonly window: ReadWindow;
}

/** Mutable: it grows with each pair that the program takes. */
export interface Scan {
  readonly type: "scan";
  readonly range: KeyRange;
  readonly reverse: boolean;
  readonly keysOnly: boolean;
  readonly window: ReadWindow;
  readonly pairs: Map<Key, Value>;
  count: number;
  /** Whether the program has seen the end of the range. */
  isComplete: boolean;
}

export interface Write {
  readonly type: "put" | "insert" | "delete" | "lock";
  readonly key: Key;
  readonly value?: Value | undefined;
  readonly expireInMs?: number | undefined;
}

/** A step that takes no part in the search for cycles. */
export interface Remark {
  readonly type: "remark";
  readonly text: () => string;
  /** The raw keys that it writes. */
  readonly keys?: readonly Key[];
}

export type Step = Get | Scan | Write | Remark;

/** Mutable: one attempt of a transaction, a snapshot, a watch's event, or a call of a client. */
export interface Activity {
  readonly kind:
    "transaction" | "snapshot" | "call" | "raw call" | "start of a watch" | "watch event";
  readonly process: string;
  /** Undefined for raw keys. */
  readonly cluster: Cluster | undefined;
  readonly begunUs: number;
  readonly steps: { readonly step: Step; readonly timeUs: number }[];
  omittedSteps: number;
  stack: CallStack | undefined;
  isolation?: string;
  /** For a retry of a transaction, the attempt before it. */
  repeats?: Activity | undefined;
  /** For a call on the client, the transaction whose function has made it. */
  within?: Activity | undefined;
  /** Set if the program has got an error from it. */
  hasFailed?: boolean;
  /** For a failed call of a collection, the activity that shows the error, unless it is hidden. */
  failedIn?: Activity | undefined;
  /** The timestamp of all its reads, if they share one. */
  readTs?: bigint;
  /** The start timestamps under which a transaction may have committed. */
  startTimestamps: readonly bigint[];
  state: "open" | "committing" | "ended" | "rolled back";
  /**
   * The last event: its time, the number of log lines before it, and its place among all events.
   */
  last: { readonly timeUs: number; readonly lines: number; readonly order: number };
}

/** The keys that a step has named or found. */
export function keysOfStep(step: Step): readonly Key[] {
  if (step.type === "remark") return step.keys ?? [];
  return step.type === "scan" ? [...step.pairs.keys()] : [step.key];
}

export const keysOf = ({ steps }: Activity): Key[] => steps.flatMap(({ step }) => keysOfStep(step));

/** The keys that it has tried to change. */
export const writtenBy = ({ kind, steps }: Activity): Key[] =>
  steps.flatMap(({ step }) =>
    kind !== "watch event" && (isWrite(step) || step.type === "remark") ? keysOfStep(step) : [],
  );

/**
 * Whether a collection has done it by itself, to store its definition or to build an index. A
 * program's own transaction never reads a definition, and writes entries only with their records.
 */
export function isLibrarys(activity: Activity): boolean {
  if (activity.kind !== "transaction" && activity.kind !== "snapshot") return false;
  const written = writtenBy(activity);
  if (written.length > 0) return written.every(isBesideRecords);
  return activity.steps.some(({ step }) => step.type === "get" && isDefinitionKey(step.key));
}

export const isWrite = (step: Step): step is Write =>
  step.type === "put" || step.type === "insert" || step.type === "delete";
