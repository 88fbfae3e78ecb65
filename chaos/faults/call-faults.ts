/**
 * The faults that lose, delay or refuse a request, or act as another client would. Every success
 * and all data that a client gets come from a store.
 */
import { MAX_TIMESTAMP } from "../../engine/base/timestamp.ts";
import {
  Error as RegionError,
  ServerIsBusy,
  UndeterminedResult,
} from "../../engine/protocol/gen/errorpb.ts";
import * as rpc from "../../engine/protocol/gen/kvrpcpb.ts";
import { TIKV_SERVICE } from "../../engine/protocol/services.ts";
import {
  describeRequest,
  hasSucceeded,
  type ResponseFields,
} from "../../sim/frontends/simulation/calls/requests.ts";
import { LOST, type Outcome } from "../relay/exchange.ts";
import type { Act, Action, Cut } from "./action.ts";
import type { Target } from "./choices.ts";
import { contextOf, splitAt } from "./region-faults.ts";
import { keyText } from "./transactions.ts";

/** The usual life of a lock that nobody releases. */
const LOCK_MS = 3000;

export const isSuccess = (outcome: Outcome): boolean =>
  outcome.ok && hasSucceeded(outcome.response as ResponseFields);

function regionError({ exchange }: Target, fields: Partial<RegionError>): Outcome {
  const { make } = TIKV_SERVICE.methods[exchange.call.method].response;
  return { ok: true, response: { ...make(), regionError: RegionError.make(fields) } };
}

/**
 * The answer to a request that `cut` matches. A broken stream would fail other calls too, so the
 * repeats of a batched write get `UndeterminedResult`, which claims nothing.
 */
export function refuse(cut: Cut, target: Target): Outcome {
  const { exchange, request, identity } = target;
  cut.failures += 1;
  const isWrite = /write|commit/.test(request.kind);
  if (!exchange.isBatched || !isWrite) return LOST;
  if (!cut.broken.has(identity)) {
    cut.broken.add(identity);
    return LOST;
  }
  const message = "the result is unknown (a fault of rutile chaos)";
  return regionError(target, { message, undeterminedResult: UndeterminedResult.make({ message }) });
}

/** Fails the request and its repeats. If a transaction writes, all its later requests fail too. */
function cutOff({ target, cut, time }: Action): Cut {
  const { txn, identity, request } = target;
  const isWhole = txn !== undefined && !/read|scan/.test(request.kind);
  const made = cut((other) => (isWhole ? other.txn === txn : other.identity === identity));
  refuse(made, target);
  if (isWhole) time.extend(LOCK_MS);
  return made;
}

const attempts = ({ failures }: Cut): string =>
  failures === 1 ? "1 attempt failed" : `${failures} attempts failed`;

/** What has become of the transaction. Its locks must have been resolved. */
export function fateOf({ txn }: Target): string {
  const { commitTs, isAnswered } = txn!;
  if (commitTs === undefined) return "this commit had no effect, and its client got an error";
  return `this commit took effect, and its client ${isAnswered ? "learned that from a repeat" : "got an error"}`;
}

const endOf = ({ txn }: Target): string =>
  txn!.commitTs === undefined ? "it did not commit" : "it committed";

export const lostAnswer: Act = async (action) => {
  const { target, deliver, record } = action;
  const outcome = await deliver();
  if (!isSuccess(outcome)) return outcome;
  const cut = cutOff(action);
  record(() => {
    if (target.txn === undefined)
      return `this write took effect, but its answer was lost, and ${attempts(cut)}`;
    return target.commits
      ? fateOf(target)
      : `the transaction was cut off with its locks in place, and ${endOf(target)}`;
  });
  return LOST;
};

export const lostRequest: Act = (action) => {
  const { target, record } = action;
  const cut = cutOff(action);
  record(() =>
    target.commits ? fateOf(target) : `it did not reach the store, and ${attempts(cut)}`,
  );
  return Promise.resolve(LOST);
};

const describeOther = ({ txn, request }: Target): string =>
  txn !== undefined && request.kind !== "read" && request.kind !== "scan"
    ? `${txn.name} had committed ${[...txn.writes].slice(0, 3).map(keyText).join(", ")}`
    : `a ${describeRequest(request)}`;

export const late: Act = (action) => {
  const { fault, target, wait, deliver, record, background, time } = action;
  if (fault.variant === "access") cutOff(action);
  else time.extend(100);
  let arrival = "";
  let result = "the client got an error, and the write was still on its way at the end";
  record(() => (target.commits ? `${arrival}${fateOf(target)}` : `${arrival}${result}`));
  const arrive = async (other: Target | undefined): Promise<void> => {
    const outcome = await deliver();
    arrival = `it arrived late${other ? `, after ${describeOther(other)}` : ""}: `;
    const effect = isSuccess(outcome)
      ? "took effect"
      : outcome.ok
        ? "was refused"
        : "may have taken effect";
    result = `this attempt had failed for the client, and then ${effect}`;
  };
  background(wait(arrive));
  return Promise.resolve(LOST);
};

export const repeatedWrite: Act = async ({ target, deliver, wait, record, time }) => {
  const outcome = await deliver();
  if (!isSuccess(outcome)) return outcome;
  let after = "";
  record(() =>
    target.commits
      ? fateOf(target)
      : `this write took effect, and its client got an error${after}, so it may have repeated it`,
  );
  await time.during(
    wait((other) => (after = other ? ` after ${describeOther(other)}` : "")),
    100,
  );
  return LOST;
};

export const partialBatch: Act = async (action) => {
  const { target, cut, forward, record, time } = action;
  const keys = [...new Set(target.request.keys)].sort((a, b) => (a < b ? -1 : 1));
  const border = await time.during(splitAt(action, keys[keys.length >> 1]!));
  const last = keys.at(-1)!;
  if (border === undefined) return forward();
  const { method } = target.exchange.call;
  const made = cut(
    ({ exchange, request }) =>
      exchange.call.method === method &&
      request.keys.includes(last) &&
      request.keys.every((key) => key >= border),
  );
  record(
    () =>
      `the region split at ${keyText(border)}, and only the keys before that could be written: ${attempts(made)} for the rest`,
  );
  return forward();
};

export const hold: Act = async ({ fault, forward, wait, record, time }) => {
  const answer = fault.moment === "answer" ? await forward() : undefined;
  if (answer !== undefined && !isSuccess(answer)) return answer;
  const startMs = time.elapsedMs;
  let end = "until the program ended";
  record(() => `${answer ? "its answer" : "it"} was held ${end}`);
  const seconds = (): string => ((time.elapsedMs - startMs) / 1000).toFixed(1);
  await time.during(
    wait(
      (other) =>
        (end = other
          ? `until ${other.txn ? "" : "after "}${describeOther(other)}`
          : `for ${seconds()} s`),
    ),
  );
  return answer ?? forward();
};

/** Does what a client does that has met one of the transaction's locks and finds it expired. */
export const rollback: Act = async ({ target, forward, record, time }) => {
  const { exchange, txn } = target;
  const context = contextOf(target);
  const { startTs: lockTs, primary } = txn!;
  const request = rpc.CheckTxnStatusRequest.make({
    context,
    primaryKey: primary!,
    lockTs,
    currentTs: MAX_TIMESTAMP,
  });
  const status = await exchange.send({ method: "KvCheckTxnStatus", request });
  if (
    status.ok &&
    (status.response as rpc.CheckTxnStatusResponse).action === rpc.Action.TTLExpireRollback
  ) {
    record(
      () =>
        `another client rolled the transaction back as if its locks had expired, and ${endOf(target)}`,
    );
    time.extend(500);
    await exchange.send({
      method: "KvResolveLock",
      request: rpc.ResolveLockRequest.make({ context, startVersion: lockTs }),
    });
  }
  return forward();
};

/** A leader keeps pessimistic locks in memory, and its successor may lack them. */
export const lostLock: Act = async ({ target, forward, wait, record, time }) => {
  const { call, send } = target.exchange;
  const { context, startVersion, forUpdateTs, mutations } = call.request as rpc.PrewriteRequest;
  const keys = mutations.map(({ key }) => key);
  const request = rpc.PessimisticRollbackRequest.make({ context, startVersion, forUpdateTs, keys });
  if (!isSuccess(await send({ method: "KVPessimisticRollback", request }))) return forward();
  let meanwhile = "";
  record(() => `its pessimistic locks were lost${meanwhile}, and ${endOf(target)}`);
  await time.during(
    wait((other) => (meanwhile = other ? `, ${describeOther(other)} meanwhile` : "")),
  );
  return forward();
};

export const busy: Act = ({ target, record, time }) => {
  record(() => "the store was busy, and refused it");
  time.extend(target.exchange.isBatched || target.request.kind === "commit" ? 2000 : 200);
  const reason = "the store is busy (a fault of rutile chaos)";
  return Promise.resolve(
    regionError(target, { message: reason, serverIsBusy: ServerIsBusy.make({ reason }) }),
  );
};
