/**
 * Recognizes the defects of docs/reference/client-defects.md. Each needs its client, and evidence
 * from the relays or from the error that it is this defect and no other failure.
 */
import type { Kind } from "../../../../chaos/faults/kinds.ts";
import { type Attempt, attemptsOf, type History, overlap, type Span } from "./history.ts";
import type { Call } from "./program.ts";

/** Words from the defect's row in the list. */
export const DEFECTS = {
  skippedKeys: "skips that region's keys",
  refusedScan: "an error about an outdated route for an empty region",
  lateWrite: "can arrive late",
  missingPrimary: "whose primary was never written",
} as const;

const PD_FAULTS: readonly Kind[] = ["pd-kill", "pd-restart", "pd-pause"];

/**
 * A call that has skipped keys for want of PD ends soon after PD is back. Ten attempts that a
 * serving PD holds or refuses take longer than this.
 */
const MAX_ENDING_MS = 8000;

const isRustOrPython = ({ language }: History): boolean => /Rust|Python/.test(language);
const succeeded = ({ answer }: Attempt): boolean => answer === "success";

/**
 * Whether the client would have failed to find a store on TiKV too. That needs an injected
 * fault, and its observed effect during the call: PD had no leader. A lookup that a serving PD has
 * refused is Rutile's own failure.
 */
function maySkip(history: History, call: Call): boolean {
  const { outages, observed } = history;
  const occurs = (spans: readonly Span[]): boolean => spans.some((span) => overlap(span, call));
  const isInjected = (group: readonly Kind[]): boolean =>
    occurs(outages.filter(({ kind }) => kind === "blackout" || group.includes(kind)));
  if (!isRustOrPython(history) || observed === undefined) return false;
  if (occurs(observed.refusedLookups)) return false;
  const ending = { fromMs: Math.max(call.fromMs, call.toMs - MAX_ENDING_MS), toMs: call.toMs };
  return isInjected(PD_FAULTS) && observed.withoutPd.some((gap) => overlap(gap, ending));
}

/** The client has reported a key as absent, although no store has answered a read of it. */
export const hasSkippedRead = (history: History, read: Call, key: string): boolean =>
  maySkip(history, read) &&
  read.words[0] === "batch-get" &&
  !read.pairs.has(key) &&
  !attemptsOf(history, read, key).some(
    (one) => one.call.method.endsWith("BatchGet") && succeeded(one),
  );

/** A store has refused a part of the scan that begins at or before the missing key. */
export const hasIgnoredRefusal = (history: History, read: Call, key: string): boolean =>
  history.language === "Python" &&
  read.words[0] === "scan" &&
  !read.pairs.has(key) &&
  history.attempts.some(
    (one) =>
      one.call.method === "RawScan" &&
      one.answer === "refusal" &&
      one.keys[0]! <= key &&
      overlap(one, read),
  );

export const hasSkippedWrite = (history: History, write: Call, key: string): boolean =>
  maySkip(history, write) &&
  write.words[0] === "batch-put" &&
  !attemptsOf(history, write, key).some(succeeded);

/** The requests of one method that the transaction of `write` has sent. */
function requestsOf({ attempts }: History, write: Call, method: string): readonly Attempt[] {
  const isOwn = ({ call }: Attempt): boolean =>
    call.method === "KvPrewrite" &&
    `,${Buffer.from(call.request.mutations[0]!.value).toString()}`.endsWith(`,${write.words[2]}`);
  const startTs = startTsOf(attempts.find(isOwn));
  return attempts.filter((one) => one.call.method === method && startTsOf(one) === startTs);
}

export function startTsOf(attempt: Attempt | undefined): bigint | undefined {
  const request = attempt?.call.request as { startVersion?: bigint; lockTs?: bigint } | undefined;
  return request?.startVersion ?? request?.lockTs;
}

/** Whether a store has acknowledged the prewrite and the commit of this key. */
export const hasCommitted = (history: History, write: Call, key: string): boolean =>
  ["KvPrewrite", "KvCommit"].every((method) =>
    requestsOf(history, write, method).some((one) => one.keys.includes(key) && succeeded(one)),
  );

/** The client has gone on without the success of a prewrite, or of the primary's commit. */
export function hasSkippedCommit(history: History, write: Call, keys: readonly string[]): boolean {
  const commits = requestsOf(history, write, "KvCommit");
  const lacks = (attempts: readonly Attempt[], key: string): boolean =>
    !attempts.some((one) => one.keys.includes(key) && succeeded(one));
  const isAcknowledged = write.outcome === "ok";
  const lacksPrewrite = keys.some((key) => lacks(requestsOf(history, write, "KvPrewrite"), key));
  const lacksCommit = !/async|one-phase/.test(history.mode) && lacks(commits, keys[0]!);
  return (
    maySkip(history, write) &&
    (lacksPrewrite ? isAcknowledged || commits.length > 0 : lacksCommit && isAcknowledged)
  );
}

export const mayArriveLate = (history: History, write: Call, key: string): boolean =>
  attemptsOf(history, write, key).some(({ answer }) => answer === "nothing");

/** The defect, if the call has failed at a lock that its client will never resolve. */
export function unresolvedLock({ language }: History, { text }: Call): string | undefined {
  if (language !== "Rust") return undefined;
  return /txn_not_found: Some|TxnNotFound/.test(text) ? DEFECTS.missingPrimary : undefined;
}
