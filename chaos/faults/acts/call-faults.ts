/**
 * The faults that lose, delay or refuse a request, or act as another client would. Every success
 * and all data that a client gets come from a store.
 */
import { assert } from "../../../engine/base/assert.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import * as errors from "../../../engine/protocol/gen/errorpb.ts";
import * as rpc from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { isRead } from "../../../sim/frontends/proptest/calls/catalog.ts";
import { isSuccess, LOST, type Outcome } from "../../relay/exchange.ts";
import { describeTarget, keyOf } from "../text.ts";
import { contextOf, type Target } from "../traffic/targets.ts";
import type { Act, Action } from "./action.ts";
import type { CutOptions } from "./cuts.ts";
import { sortedKeys } from "./region-faults.ts";
import { regionError, storeError } from "./repeats.ts";

/** The usual life of a lock that nobody releases. */
const LOCK_MS = 3000;

const policyOf = ({ fault }: Action): CutOptions["policy"] =>
  fault.kind === "store-error" ? storeError : undefined;

/** How the client's repeats have ended. */
const repeatsOf = ({ fault }: Action): string =>
  fault.kind === "store-error" ? "its repeat got an error of the store" : "its repeats failed";

/**
 * Fails the request and its repeats, and returns the answer to the request. If a transaction writes
 * in an outage, all its later requests fail too.
 */
function cutOff(action: Action): Outcome {
  const { target, expireLocks, time } = action;
  const { txn, identity, commits } = target;
  const policy = policyOf(action);
  const isWhole = txn !== undefined && !isRead(target.request) && policy === undefined;
  const scope = isWhole ? txn : (other: Target): boolean => other.identity === identity;
  if (commits) expireLocks();
  else if (isWhole) time.extend(LOCK_MS);
  return action.cut({ scope, policy, isLate: action.fault.variant === "access" }).refuse(target)!;
}

const endOf = ({ txn }: Target): string =>
  txn!.commitTs === undefined ? "it did not commit" : "it committed";

const after = (other: Target | undefined): string =>
  other === undefined ? "" : ` after ${describeTarget(other)}`;

/** A client that has left an attempt may have had its answer from a repeat, which no cut undoes. */
const awaitsSuccess = ({ exchange }: Target, outcome: Outcome): boolean =>
  isSuccess(outcome) && exchange.isOpen();

const lostAnswer: Act = async (action) => {
  const { target, deliver, record } = action;
  const outcome = await deliver();
  if (!awaitsSuccess(target, outcome)) return outcome;
  if (target.commits) record(() => "");
  else if (target.txn) record(() => `it was cut off with its locks in place, and ${endOf(target)}`);
  else record(() => `this write took effect, but its answer was lost, and ${repeatsOf(action)}`);
  return cutOff(action);
};

export const cut: Act = (action) => {
  if (action.fault.moment === "answer") return lostAnswer(action);
  action.record(() => `it did not reach the store, and ${repeatsOf(action)}`);
  return cutOff(action);
};

export const late: Act = (action) => {
  const { fault, wait, deliver, record, background } = action;
  let arrival = "was still on its way at the end";
  record(() => `this attempt failed for the client, and ${arrival}`);
  const arrive = async (other: Target | undefined): Promise<void> => {
    const when = action.hasEnded() ? "after the program had ended" : `late${after(other)}`;
    const outcome = await deliver();
    const effect = isSuccess(outcome) ? "carried it out" : "refused it";
    arrival = `arrived ${when}; the store ${outcome.ok ? effect : "gave no answer"}`;
  };
  background(wait(arrive));
  return fault.variant === "access" ? cutOff(action) : LOST;
};

export const repeatedWrite: Act = async ({ deliver, wait, record, time }) => {
  const outcome = await deliver();
  if (!isSuccess(outcome)) return outcome;
  let when = "";
  record(() => `the store carried it out, but this attempt failed for the client${when}`);
  when = await time.during(wait(after));
  return LOST;
};

/**
 * As if the batch spanned two regions. A real border there could be one that no transaction
 * decodes.
 */
export const split: Act = async (action) => {
  const { target, record } = action;
  const { call, send } = target.exchange;
  const keys = sortedKeys(target.request.keys);
  const border = keys[keys.length >> 1]!;
  const outcome = await send(partBelow(call, border));
  if (!awaitsSuccess(target, outcome)) return outcome;
  const part = `only the keys below ${keyOf(target, border)} were written`;
  record(() => `${part}, and ${repeatsOf(action)}`);
  return cutOff(action);
};

function partBelow(call: TikvCall, border: Key): TikvCall {
  if (call.method === "RawBatchDelete")
    return {
      ...call,
      request: { ...call.request, keys: call.request.keys.filter((key) => key < border) },
    };
  assert(call.method === "RawBatchPut", "a raw batch puts or deletes");
  const { pairs, ttls } = call.request;
  const isBelow = (_: unknown, i: number): boolean => pairs[i]!.key < border;
  // A single time to live holds for all pairs.
  const part = {
    pairs: pairs.filter(isBelow),
    ttls: ttls.length > 1 ? ttls.filter(isBelow) : ttls,
  };
  return { ...call, request: { ...call.request, ...part } };
}

export const hold: Act = async ({ fault, forward, wait, record, time }) => {
  const answer = fault.moment === "answer" ? await forward() : undefined;
  if (answer !== undefined && !isSuccess(answer)) return answer;
  let end = "until the program ended";
  record(() => `${answer ? "its answer" : "it"} was held ${end}`);
  const other = await time.during(wait((one) => one));
  end = other ? `until${after(other)}` : `for up to ${fault.seconds} s`;
  return answer ?? forward();
};

/** Does what a client does that has met one of the transaction's locks and finds it expired. */
export const rollback: Act = async ({ target, forward, record, noteSeen }) => {
  const { exchange, txn } = target;
  const context = contextOf(target);
  const { startTs, primary } = txn!;
  const fields = { context, primaryKey: primary!, lockTs: startTs, currentTs: MAX_TIMESTAMP };
  const check = rpc.CheckTxnStatusRequest.make(fields);
  const status = await exchange.send({ method: "KvCheckTxnStatus", request: check });
  const action = status.ok && (status.response as rpc.CheckTxnStatusResponse).action;
  if (action !== rpc.Action.TTLExpireRollback) return forward();
  record(() => `another client took its locks for expired, and rolled it back: ${endOf(target)}`);
  noteSeen();
  const request = rpc.ResolveLockRequest.make({ context, startVersion: startTs });
  await exchange.send({ method: "KvResolveLock", request });
  return forward();
};

/** A leader keeps pessimistic locks in memory, and its successor may lack them. */
export const lostLock: Act = async ({ target, forward, wait, record, noteSeen, time }) => {
  const { call, send } = target.exchange;
  const { context, startVersion, forUpdateTs } = call.request as rpc.PrewriteRequest;
  const keys = target.lockedKeys;
  const request = rpc.PessimisticRollbackRequest.make({ context, startVersion, forUpdateTs, keys });
  if (!isSuccess(await send({ method: "KVPessimisticRollback", request }))) return forward();
  let when = "";
  record(() => `it arrived${when} with its pessimistic locks lost, and ${endOf(target)}`);
  when = await time.during(wait(after));
  const outcome = await forward();
  if (outcome.ok && (outcome.response as rpc.PrewriteResponse).errors.length > 0) noteSeen();
  return outcome;
};

export const busy: Act = ({ target, record, noteSeen, time }) => {
  record(() => "the store was busy, and refused it");
  // Rust's client passes the refusal on to the program. The others pause, and repeat the call.
  if (target.exchange.client === "rust") noteSeen();
  else time.extend(2000);
  return regionError(target, { serverIsBusy: errors.ServerIsBusy.make({ reason: "busy" }) });
};
