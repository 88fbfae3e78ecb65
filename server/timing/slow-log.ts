/** Logs the requests that take longer than `slow-log-threshold`, with where their time went. */
import { escaped, type Key, keyFromBytes } from "../../engine/base/bytes.ts";
import { PREFIX_BYTES } from "../../engine/base/keyspace.ts";
import { placeOfKey, readableKey } from "../../engine/base/tuple-text.ts";
import { APIVersion } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { Fields, Logger } from "../../runtime/log.ts";
import { STAGES, type Trace } from "./trace.ts";

export type Outcome = "answered" | "region_error" | "refused" | "cancelled";

/** The fields by which the requests of all methods name their transaction and their keys. */
interface Subject {
  readonly startVersion?: bigint;
  readonly startTs?: bigint;
  readonly lockTs?: bigint;
  readonly version?: bigint;
  readonly key?: Key;
  readonly primaryKey?: Key;
  readonly startKey?: Key;
  readonly keys?: readonly Key[];
  readonly mutations?: readonly { readonly key: Key }[];
  readonly pairs?: readonly { readonly key: Key }[];
  readonly ranges?: readonly { readonly start?: Key | Uint8Array; readonly startKey?: Key }[];
}

/** A stall makes all requests slow at once, and a few of them tell as much as all. */
export const MAX_LINES = 10;
export const WINDOW_MS = 1000;
const MAX_KEY_BYTES = 256;
const MAX_SOURCE_LENGTH = 64;

export class SlowLog {
  /** How many requests were slow, logged or not, by the index of the stage that took longest. */
  readonly counts: number[] = STAGES.map(() => 0);
  readonly #logger: Logger;
  readonly #thresholdMs: number;
  #windowBeganMs = Number.NEGATIVE_INFINITY;
  #lines = 0;
  /** The slow requests since the last line. */
  #skipped = 0;

  constructor(logger: Logger, thresholdMs: number) {
    this.#logger = logger;
    this.#thresholdMs = thresholdMs;
  }

  /** `trace` has just ended. */
  observe(trace: Trace, outcome: Outcome): void {
    const { totalMs, ms } = trace;
    if (totalMs < this.#thresholdMs) return;
    const longest = ms.indexOf(Math.max(...ms));
    this.counts[longest]! += 1;
    const nowMs = trace.arrivedAtMs + totalMs;
    if (nowMs - this.#windowBeganMs >= WINDOW_MS) {
      this.#windowBeganMs = nowMs;
      this.#lines = 0;
    }
    if (this.#lines === MAX_LINES) {
      this.#skipped += 1;
      return;
    }
    this.#logger.log("warn", "slow request", {
      method: trace.method,
      total_ms: Math.round(totalMs),
      cause: STAGES[longest],
      ...stageFields(ms),
      ...subjectFields(trace),
      outcome,
      skipped: this.#skipped || undefined,
    });
    this.#lines += 1;
    this.#skipped = 0;
  }
}

const stageFields = (ms: readonly number[]): Fields =>
  Object.fromEntries(STAGES.map((name, i) => [`${name}_ms`, Math.round(ms[i]!) || undefined]));

/** Only `in` and `key` have the user's data, and the logger redacts fields of those names. */
function subjectFields({ request, region, lock }: Trace): Fields {
  const subject = request as Subject;
  const key = lock?.key ?? firstKeyOf(subject);
  return {
    region: region || undefined,
    start_ts:
      (subject.startVersion ?? subject.startTs ?? subject.lockTs ?? subject.version) || undefined,
    holder_ts: lock?.lockVersion,
    ...(key !== undefined && keyFields(key, request.context?.apiVersion === APIVersion.V2)),
    keys: (subject.keys ?? subject.mutations ?? subject.pairs)?.length,
    source: request.context?.requestSource.slice(0, MAX_SOURCE_LENGTH) || undefined,
  };
}

function firstKeyOf(subject: Subject): Key | Uint8Array | undefined {
  const range = subject.ranges?.[0];
  return (
    subject.keys?.[0] ??
    (subject.mutations ?? subject.pairs)?.[0]?.key ??
    range?.start ??
    range?.startKey ??
    subject.key ??
    subject.primaryKey ??
    subject.startKey
  );
}

function keyFields(given: Key | Uint8Array, hasKeyspace: boolean): Fields {
  const head = given.slice(0, MAX_KEY_BYTES);
  const key = typeof head === "string" ? (head as Key) : keyFromBytes(head);
  const isInKeyspace = hasKeyspace && /^[rx]/.test(key);
  return {
    in: placeOfKey(isInKeyspace ? (key.slice(PREFIX_BYTES) as Key) : key),
    key: given.length > MAX_KEY_BYTES ? `${escaped(key)}…` : (readableKey(key) ?? escaped(key)),
  };
}
