/**
 * What the clients of a run did and saw, key by key, in the order of their invocations. A record
 * stays open (its end is Infinity) until its answer comes, and for ever where none comes. A history
 * that is not linearizable is told in words.
 */
import { seconds } from "../base/trace/trace.ts";
import type { ClientOperation } from "../kernel/violation.ts";
import { checkKey, type Operation } from "./linearizability.ts";
import type { Key } from "../../engine/base/bytes.ts";
import type { World } from "../kernel/world.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";
import { noteOutcome } from "../base/decisions/decisions.ts";
import { passed, violated } from "./verdict.ts";

/** Mutable while the operation runs. */
export interface Record extends Operation {
  value: number;
  expected: number;
  seen: number;
  swapped: boolean;
  end: number;
  /** The operation has certainly not taken effect. */
  refused: boolean;
  /** True times in microseconds, for reports. */
  readonly startUs: number;
  endUs: number;
}

/** Mutable: one for each run. */
export interface History {
  readonly keys: Map<Key, Record[]>;
  /** How often each kind of operation ended in each way. */
  readonly counts: Map<string, { ok: number; refused: number; unknown: number }>;
  nextValue: number;
  /** Successful operations on data, and when the last one ended. */
  succeeded: number;
  succeededUs: number;
}

export const emptyHistory = (): History => ({
  keys: new Map(),
  counts: new Map(),
  nextValue: 1,
  succeeded: 0,
  succeededUs: -1,
});

export const historyOf: PerRun<History> = perRun(emptyHistory);

/** Notes that `client` asks for an operation on `key` at this place in the order of events. */
export function invoke(
  history: History,
  key: Key,
  operation: Pick<Record, "client" | "type" | "start" | "startUs"> &
    Partial<Pick<Record, "value" | "expected">>,
): Record {
  const record: Record = {
    value: 0,
    expected: 0,
    ...operation,
    seen: 0,
    swapped: false,
    end: Infinity,
    refused: false,
    endUs: Infinity,
  };
  history.keys.getOrInsertComputed(key, () => []).push(record);
  return record;
}

/** A value number that has not been given out in this run. */
export const freshValue = (history: History): number => history.nextValue++;

/** Operations that can succeed although no data is read or written. */
const WITHOUT_DATA: ReadonlySet<string> = new Set([
  "timestamps",
  "instants",
  "replica_count",
  "collect",
  "sweep locks",
  "backup: advance oracle",
  "ingestion: abandon",
  "ingestion: detect",
  "ingestion: split",
]);

/** Counts the outcome of a client's operation. */
export function countOutcome(
  world: World,
  client: string,
  kind: string,
  outcome: "ok" | "refused" | "unknown",
): void {
  const { decisions, timeUs } = world;
  const history = historyOf(world);
  // A transaction is reported twice at one time: by its kind and by its commit mode.
  if (outcome === "ok" && timeUs !== history.succeededUs && !WITHOUT_DATA.has(kind)) {
    history.succeeded += 1;
    history.succeededUs = timeUs;
  }
  history.counts.getOrInsertComputed(kind, () => ({ ok: 0, refused: 0, unknown: 0 }))[outcome] += 1;
  noteOutcome(decisions, client, kind, outcome);
}

/** Checks every key's history. Keys whose search was given up are counted, not guessed at. */
export function checkHistories(world: World): { readonly undecided: number } {
  const { originUs } = world.trace;
  const sinceOrigin = (one: Record): Record => ({
    ...one,
    startUs: one.startUs - originUs,
    endUs: one.endUs - originUs,
  });
  let undecided = 0;
  for (const [key, records] of historyOf(world).keys) {
    const history = records.filter(({ refused }) => !refused);
    const verdict = checkKey(history);
    if (verdict.type === "violated") {
      const operations = verdict.core.map(operationOf);
      violated(
        world,
        "linearizability",
        explain(key, (verdict.core as readonly Record[]).map(sinceOrigin)),
        { operations },
      );
      break;
    }
    if (verdict.type === "undecided") undecided += 1;
    else if (history.length > 0) passed(world, "linearizability");
  }
  return { undecided };
}

/** The operations that contradict each other, in the order in which they began. */
export function explain(key: Key, core: readonly Operation[]): string {
  const lines = core.map((one) => `  ${one.client.padEnd(10)} ${describe(one)}`);
  return `no order of these ${core.length} operations on key ${key} explains every answer:\n${lines.join("\n")}`;
}

function operationOf(one: Operation): ClientOperation {
  const { client, startUs: beginUs, endUs } = one as Record;
  // An answer that came after the contradiction has no part in it.
  return { client, beginUs, endUs: one.end === Infinity ? Infinity : endUs };
}

function describe(one: Operation): string {
  const { startUs, endUs } = one as Record;
  const end = endUs === Infinity ? "and never got an answer" : `until ${seconds(endUs)}`;
  return `${what(one).padEnd(40)} from ${seconds(startUs)} ${end}`;
}

function what(one: Operation): string {
  if (one.type === "write") return one.value === 0 ? "deletes it" : `puts value ${one.value}`;
  if (one.type === "read") return one.seen === 0 ? "reads: no such key" : `reads value ${one.seen}`;
  const change = `swaps ${one.expected === 0 ? "nothing" : one.expected} for ${one.value}`;
  if (one.end === Infinity || one.swapped) return change;
  return `${change}: refused, finds ${one.seen === 0 ? "nothing" : one.seen}`;
}
