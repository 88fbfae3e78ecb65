/**
 * What one client has done with a few keys that nobody else writes, and what the relays saw of it.
 */
import type { TikvCall } from "../../../../engine/protocol/services.ts";
import type { Kind } from "../../../../chaos/faults/kinds.ts";
import type { RealClient } from "../real-client.ts";
import type { Call } from "./program.ts";

/** A request at a relay. Mutable. */
export interface Attempt {
  readonly call: TikvCall;
  readonly keys: readonly string[];
  readonly fromMs: number;
  toMs: number;
  /** What the client was told. After `nothing`, the request may still take effect. */
  answer: "success" | "refusal" | "nothing";
  response?: unknown;
}

/** The time from a fault of nodes or leaders until the cluster serves again. Mutable. */
export interface Outage {
  readonly kind: Kind;
  readonly fromMs: number;
  toMs: number;
}

export type Span = Pick<Call, "fromMs" | "toMs">;

/** What `OutageProbe` has seen. Mutable. */
export interface Observed {
  /** No member of PD has served as the leader. */
  readonly withoutPd: Span[];
  /** A leader that served other calls has refused a lookup, which TiKV's PD never does. */
  readonly refusedLookups: Span[];
}

export interface History {
  readonly language: RealClient["language"];
  readonly mode: string;
  /** Its keys begin with `a/ID/` or `z/ID/`. These start in different regions. */
  readonly id: number;
  readonly calls: Call[];
  readonly attempts: Attempt[];
  readonly outages: readonly Outage[];
  /** Without it, no outage excuses a skipped key. */
  readonly observed?: Observed;
}

export interface Verdict {
  readonly problems: string[];
  /** The listed defects that explain what would otherwise be a problem. */
  readonly defects: Set<string>;
}

export interface Workload {
  readonly writers: number;
  /** The write with this number, from 0. */
  write(history: History, number: number): readonly string[];
  /** The keys that have been written. */
  keys(history: History): readonly string[];
  /** `stored` is what Rutile's client has read after all faults. */
  judge(history: History, stored: ReadonlyMap<string, string>): Verdict;
}

export const isRead = ({ words }: Call): boolean => /get|scan/.test(words[0]!);

/** Those of `keys` whose value or absence a read has reported. */
export const keysRead = ({ words }: Call, keys: readonly string[]): readonly string[] =>
  keys.filter((key) =>
    words[0] === "scan" ? key >= words[1]! && key < words[2]! : words.includes(key),
  );

export const overlap = (a: Span, b: Span): boolean => a.fromMs <= b.toMs && b.fromMs <= a.toMs;

/** The requests for `key` that began during a call. */
export const attemptsOf = ({ attempts }: History, call: Call, key: string): readonly Attempt[] =>
  attempts.filter(
    ({ keys, fromMs }) => keys.includes(key) && fromMs >= call.fromMs && fromMs <= call.toMs,
  );

export const describeCall = ({ words, outcome, text, fromMs, toMs }: Call): string =>
  `${Math.round(fromMs)}..${Math.round(toMs)} ms: ${words.join(" ")}: ${outcome} ${text.slice(0, 700)}`;
