/**
 * The faults that lose, delay or refuse a request, or act as another client would. Every success
 * and all data that a client gets come from a store.
 */
import { MAX_TIMESTAMP } from "../../engine/base/timestamp.ts";
import * as errors from "../../engine/protocol/gen/errorpb.ts";
import * as rpc from "../../engine/protocol/gen/kvrpcpb.ts";
import { TIKV_SERVICE } from "../../engine/protocol/services.ts";
import { isSuccess, LOST, type Outcome } from "../relay/exchange.ts";
import type { Act, Action, Cut } from "./action.ts";
import { isRead, lockedKeys, type Target } from "./choices.ts";
import { contextOf, sortedKeys, splitAt } from "./region-faults.ts";
import { describeTarget, keyText } from "./text.ts";

/** The usual life of a lock that nobody releases. */
const LOCK_MS = 3000;

function regionError({ exchange }: Target, fields: Partial<errors.Error>): Outcome {
  const { make } = TIKV_SERVICE.methods[exchange.call.method].response;
  const error = errors.Error.make({ message: "a fault of rutile chaos", ...fields });
  return { ok: true, response: { ...make(), regionError: error } };
}

/**
 * The answer to a request that `cut` matches. A broken stream would fail other calls too, so the
 * repeats of a batched write get `UndeterminedResult`, which claims nothing.
 */
export function refuse(cut: Cut, target: Target): Outcome {
  const isRepeat = cut.broken.has(target.identity);
  cut.broken.add(target.identity);
  cut.failures += 1;
  if (!isRepeat || !target.exchange.isBatched || isRead(target)) return LOST;
  return regionError(target, { undeterminedResult: errors.UndeterminedResult.make() });
}

/** Fails the request and its repeats. If a transaction writes, all its later requests fail too. */
function cutOff({ target, cut, time }: Action): Cut {
  const { txn, identity } = target;
  const isWhole = txn !== undefined && !isRead(target);
  const made = cut((other) => (isWhole ? other.txn === txn : other.identity === identity));
  refuse(made, target);
  if (isWhole) time.extend(LOCK_MS);
  return made;
}

const attempts = ({ failures }: Cut): string =>
  failures === 1 ? "1 attempt failed" : `${failures} attempts failed`;

const endOf = ({ txn }: Target): string =>
  txn!.commitTs === undefined ? "it did not commit" : "it committed";

const after = (other: Target | undefined): string =>
  other === undefined ? "" : ` after ${describeTarget(other)}`;

export const lostAnswer: Act = async (action) => {
  const { target, deliver, record } = action;
  const outcome = await deliver();
  if (!isSuccess(outcome)) return outcome;
  const cut = cutOff(action);
  if (target.commits) record(() => "");
  else if (target.txn) record(() => `it was cut off with its locks in place, and ${endOf(target)}`);
  else record(() => `this write took effect, but its answer was lost, and ${attempts(cut)}`);
  return LOST;
};

export const lostRequest: Act = (action) => {
  const cut = cutOff(action);
  action.record(() => `it did not reach the store, and ${attempts(cut)}`);
  return LOST;
};

export const late: Act = (action) => {
  const { fault, wait, deliver, record, background } = action;
  if (fault.variant === "access") cutOff(action);
  let arrival = "was still on its way at the end";
  record(() => `this attempt failed for the client, and ${arrival}`);
  const arrive = async (other: Target | undefined): Promise<void> => {
    const when = action.hasEnded() ? "after the program had ended" : `late${after(other)}`;
    const outcome = await deliver();
    const effect = isSuccess(outcome) ? "carried it out" : "refused it";
    arrival = `arrived ${when}; the store ${outcome.ok ? effect : "gave no answer"}`;
  };
  background(wait(arrive));
  return LOST;
};

export const repeatedWrite: Act = async ({ deliver, wait, record, time }) => {
  const outcome = await deliver();
  if (!isSuccess(outcome)) return outcome;
  let when = "";
  record(() => `the store carried it out, but this attempt failed for the client${when}`);
  when = await time.during(wait(after));
  return LOST;
};

export const partialBatch: Act = async (action) => {
  const { target, cut, forward, record, time } = action;
  const keys = sortedKeys(target.request.keys);
  const border = await time.during(splitAt(action, keys));
  if (border === undefined) return forward();
  const made = cut(
    ({ exchange: { call }, request }) =>
      call.method === target.exchange.call.method &&
      request.keys.includes(keys.at(-1)!) &&
      request.keys.every((key) => key >= border),
  );
  record(() => `a split divided it at ${keyText(border)}, and ${attempts(made)} for the last part`);
  return forward();
};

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
export const rollback: Act = async ({ target, forward, record, time }) => {
  const { exchange, txn } = target;
  const context = contextOf(target);
  const { startTs, primary } = txn!;
  const fields = { context, primaryKey: primary!, lockTs: startTs, currentTs: MAX_TIMESTAMP };
  const check = rpc.CheckTxnStatusRequest.make(fields);
  const status = await exchange.send({ method: "KvCheckTxnStatus", request: check });
  const action = status.ok && (status.response as rpc.CheckTxnStatusResponse).action;
  if (action !== rpc.Action.TTLExpireRollback) return forward();
  record(() => `another client took its locks for expired, and rolled it back: ${endOf(target)}`);
  time.extend(500);
  const request = rpc.ResolveLockRequest.make({ context, startVersion: startTs });
  await exchange.send({ method: "KvResolveLock", request });
  return forward();
};

/** A leader keeps pessimistic locks in memory, and its successor may lack them. */
export const lostLock: Act = async ({ target, forward, wait, record, time }) => {
  const { call, send } = target.exchange;
  const { context, startVersion, forUpdateTs } = call.request as rpc.PrewriteRequest;
  const keys = lockedKeys(target);
  const request = rpc.PessimisticRollbackRequest.make({ context, startVersion, forUpdateTs, keys });
  if (!isSuccess(await send({ method: "KVPessimisticRollback", request }))) return forward();
  let when = "";
  record(() => `it arrived${when} with its pessimistic locks lost, and ${endOf(target)}`);
  when = await time.during(wait(after));
  return forward();
};

export const busy: Act = ({ target, record, time }) => {
  record(() => "the store was busy, and refused it");
  time.extend(target.exchange.isBatched || target.request.kind === "commit" ? 2000 : 200);
  return regionError(target, { serverIsBusy: errors.ServerIsBusy.make({ reason: "busy" }) });
};
