/**
 * What each client gets for its repeats of a call that is to fail.
 *
 * In a real outage every repeat loses its connection, until the client gives up: after 1.5 s for
 * Rust and Python, 20 s for `rutile/client`, and 40 or 80 s for client-go. The relay ends the
 * repeats sooner wherever the program then gets the same error.
 * `test/release/tikv-clients/outages.test.ts` compares the two errors for each client.
 */
import { OUTAGE_OUTLASTS_CALL } from "../../../client/core/calls/error-texts.ts";
import * as errors from "../../../engine/protocol/gen/errorpb.ts";
import * as rpc from "../../../engine/protocol/gen/kvrpcpb.ts";
import { TIKV_SERVICE, type TikvCall } from "../../../engine/protocol/services.ts";
import { LOST, type Outcome, SEND_ALONE } from "../../relay/exchange.ts";
import { traceOf } from "../traffic/own-calls.ts";
import { contextOf, type Target } from "../traffic/targets.ts";

/** Mutable. The failed attempts of one call. */
export interface Attempts {
  count: number;
  readonly firstMs: number;
  lastMs: number;
  /** The longest pause between two attempts. */
  longestPauseMs: number;
  /** The mark of the first attempt, if its client marks its calls. */
  readonly trace?: string | undefined;
}

export type Step =
  /** The attempt fails. If it `isLast`, the client then gives up. */
  | { readonly type: "fail"; readonly outcome: Outcome; readonly isLast: boolean }
  /** The request is no repeat, but a new call of the program. */
  | { readonly type: "new call" };

/** `attempts` are those before this one. */
export type Policy = (target: Target, attempts: Readonly<Attempts>, nowMs: number) => Step;

const NEW_CALL: Step = { type: "new call" };
const AGAIN: Step = { type: "fail", outcome: LOST, isLast: false };
const last = (outcome: Outcome): Step => ({ type: "fail", outcome, isLast: true });

const RUST_ATTEMPTS = 11;
/** The pauses after so many attempts take 30 ms together. The later ones would take 1.5 s. */
const RUST_QUICK_ATTEMPTS = 4;
/** client-go gives up a read or raw write at its first failure after 40 s of pauses. */
const GO_GIVES_UP_MS = 40_000;
/** The attempts take time too. With three stores on a busy machine, a call has lasted 85 s. */
const GO_HAS_GIVEN_UP_MS = 110_000;
/** client-go marks its repeats, but builds these requests anew after each lookup of the region. */
const GO_UNMARKED: readonly TikvCall["method"][] = [
  "Coprocessor",
  "KvBatchGet",
  "KvScan",
  "RawBatchGet",
  "RawBatchPut",
  "RawBatchDelete",
  "RawDeleteRange",
];
/**
 * Java's default timeout for a raw call. A client that the relay does not know gets this time too.
 */
const JAVA_GIVES_UP_MS = 2000;
/** Once its pauses have grown, Java's are longer than this. */
const JAVA_LEAST_PAUSE_MS = 190;

export function regionError({ exchange }: Target, fields: Partial<errors.Error>): Outcome {
  const { make } = TIKV_SERVICE.methods[exchange.call.method].response;
  const error = errors.Error.make({ message: "a fault of rutile chaos", ...fields });
  return { ok: true, response: { ...make(), regionError: error } };
}

/** The policy for the call at which a cut begins, and for the later calls that it fails. */
export function outagePolicy(target: Target): Policy {
  const { client, call } = target.exchange;
  if (client === "rutile") return rutileCall;
  if (client === "go") return target.commits ? goCommit : goCall;
  // The raw scans of Rust's client do not repeat a lost request.
  if (client === "rust") return call.method === "RawScan" ? () => last(LOST) : rustCall;
  return client === "java" ? javaCall : unknownCall;
}

/** For how long a cut that begins at this request delays its program. */
export function cutCostMs(target: Target): number {
  const policy = outagePolicy(target);
  if (policy === goCall) return GO_GIVES_UP_MS;
  // Java repeats a transaction's get for as long as client-go does.
  if (policy === javaCall && target.exchange.call.method === "KvGet") return GO_GIVES_UP_MS;
  if (policy === javaCall || policy === unknownCall) return JAVA_GIVES_UP_MS;
  // client-go pauses once, for 50 to 100 ms.
  if (policy === goCommit) return 70;
  // Others wait for the locks of a transaction that is cut off before its commit.
  const leavesLocks = !target.commits && ["prewrite", "lock"].includes(target.request.kind);
  return leavesLocks ? 3000 : 40;
}

/**
 * No outage, but another failure that TiKV can have: the repeat meets an error of the store's
 * engine, which no client repeats.
 */
export const storeError: Policy = (target, { count }) => {
  if (count === 0) return AGAIN;
  const response: object = TIKV_SERVICE.methods[target.exchange.call.method].response.make();
  const text = "IO error (a fault of rutile chaos)";
  if ("otherError" in response)
    return last({ ok: true, response: { ...response, otherError: text } });
  const keyError = rpc.KeyError.make({ abort: text });
  if ("errors" in response)
    return last({ ok: true, response: { ...response, errors: [keyError] } });
  // The answers to raw scans and batches of reads have no field for an error.
  if (target.exchange.call.method === "RawScan" || target.exchange.call.method === "RawBatchGet") {
    const flashbackInProgress = errors.FlashbackInProgress.make();
    return last(regionError(target, { flashbackInProgress }));
  }
  const error = target.exchange.call.method.startsWith("Raw") ? text : keyError;
  return last({ ok: true, response: { ...response, error } });
};

/**
 * `rutile/client` takes this message for the end of its timeout. Only a call that is sent alone can
 * have a status of its own.
 */
const rutileCall: Policy = ({ exchange }) =>
  exchange.isBatched
    ? { type: "fail", outcome: SEND_ALONE, isLast: false }
    : last({ ...LOST, message: OUTAGE_OUTLASTS_CALL });

/** After a lost connection, client-go reports any final error of a commit as undetermined. */
const goCommit: Policy = (target, { count }) =>
  count === 0
    ? AGAIN
    : last(regionError(target, { raftEntryTooLarge: errors.RaftEntryTooLarge.make() }));

/** No answer makes client-go return the errors of its timeouts early. */
const goCall: Policy = (target, { count, firstMs }, nowMs) => {
  if (count === 0 || contextOf(target)?.isRetryRequest === true) return AGAIN;
  const mayLackMark = GO_UNMARKED.includes(target.exchange.call.method);
  return mayLackMark && nowMs - firstMs < GO_HAS_GIVEN_UP_MS ? AGAIN : NEW_CALL;
};

/** Rust's client, which Python's wraps, counts attempts. It follows a hint without a pause. */
const rustCall: Policy = (target, { count }) => {
  if (count + 1 >= RUST_ATTEMPTS) return last(LOST);
  if (count < RUST_QUICK_ATTEMPTS) return AGAIN;
  const { regionId = 0, peer } = contextOf(target) ?? {};
  const notLeader = errors.NotLeader.make({ regionId, leader: peer });
  return { type: "fail", outcome: regionError(target, { notLeader }), isLast: false };
};

/**
 * A program sets the timeouts of Java's client, so only its traces tell when a raw call has ended.
 * Without them, its pauses grow until it gives up, so a short one after long ones is a new call.
 */
const javaCall: Policy = (target, { firstMs, lastMs, longestPauseMs, trace }, nowMs) => {
  if (trace !== undefined) return traceOf(target.exchange) === trace ? AGAIN : NEW_CALL;
  const isShort = nowMs - lastMs < Math.min(longestPauseMs / 4, JAVA_LEAST_PAUSE_MS);
  return nowMs - firstMs > JAVA_GIVES_UP_MS && isShort ? NEW_CALL : AGAIN;
};

const unknownCall: Policy = (_, { firstMs }, nowMs) =>
  nowMs - firstMs > JAVA_GIVES_UP_MS ? NEW_CALL : AGAIN;
