/** What the earlier requests of a case tell about its transactions. */
import type { Exchange, Json, JsonObject, Step } from "./steps.ts";

export const requestOf = (step: Step): JsonObject => (step.kind === "store" ? step.request : {});

export const isCallOf = (step: Step, ...methods: string[]): boolean =>
  "method" in step && methods.includes(step.method);

export const mutationsOf = (step: Step): readonly JsonObject[] =>
  (requestOf(step)["mutations"] ?? []) as JsonObject[];

export const sharesLock = (step: Step): boolean =>
  mutationsOf(step).some(({ op }) => op === "SharedPessimisticLock" || op === "SharedLock");

export const hasFailed = (reply: object): boolean =>
  ["error", "errors", "regionError", "status"].some((field) => field in reply);

const firstInfoOf = (step: Step): JsonObject | undefined =>
  (requestOf(step)["txnInfos"] as JsonObject[] | undefined)?.[0];

/** The start timestamp of the transaction that a request is about. */
export function transactionOf(step: Step): Json | undefined {
  const { startVersion, startTs, lockTs } = requestOf(step);
  return startVersion ?? startTs ?? lockTs ?? firstInfoOf(step)?.["txn"];
}

/** The commit timestamp that a request names. */
export const commitTsOf = (step: Step): Json | undefined =>
  requestOf(step)["commitVersion"] ?? firstInfoOf(step)?.["status"];

/** The calls of these methods for one transaction that have not failed. */
export const callsFor = (
  exchanges: readonly Exchange[],
  txn: Json | undefined,
  ...methods: string[]
): Exchange[] =>
  exchanges.filter(
    ({ step, reply }) =>
      isCallOf(step, ...methods) && transactionOf(step) === txn && !hasFailed(reply),
  );

/** Whether a key of the transaction may have a commit record. */
export const mayHaveCommitted = (exchanges: readonly Exchange[], txn: Json | undefined): boolean =>
  callsFor(exchanges, txn, "KvCommit", "KvResolveLock", "KvPrewrite").some(
    ({ step, reply }) => (commitTsOf(step) ?? reply["onePcCommitTs"]) !== undefined,
  );

/** Whether the transaction may have replaced one of its own locks. */
export const hasRenewedLock = (exchanges: readonly Exchange[], txn: Json | undefined): boolean =>
  callsFor(exchanges, txn, "KvPessimisticLock", "KvFlush").length > 1;

/** A number by which the timestamps of one case, and its TTLs, can be ordered. */
export function magnitudeOf(value: Json | undefined): number {
  if (typeof value !== "string") return typeof value === "number" ? value : -1;
  const [, index, plus, offset] = /^t(\d+)(\+(\d*))?$/.exec(value) ?? [];
  return Number(index) + (plus === undefined ? 0 : Number(offset || 1) / 100);
}
