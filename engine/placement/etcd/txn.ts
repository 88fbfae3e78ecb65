/**
 * etcd transactions. Every read and write of a key is one. All its writes get one revision, all its
 * comparisons see the store before them, and an error leaves the store unchanged.
 */
import type { Key } from "../../base/bytes.ts";
import * as tree from "../../base/tree.ts";
import { ResponseHeader, TxnRequest } from "../../protocol/gen/etcdserverpb.ts";
import type {
  DeleteRangeRequest,
  PutRequest,
  RequestOp,
  ResponseOp,
  TxnResponse,
} from "../../protocol/gen/etcdserverpb.ts";
import { DUPLICATE_KEY, exhausted, invalid, isError, NO_KEY, NO_LEASE } from "./errors.ts";
import type { EtcdError } from "./errors.ts";
import {
  MAX_NESTED_OPERATIONS,
  MAX_READ_BYTES,
  MAX_REQUEST_BYTES,
  MAX_TXN_OPERATIONS,
  QUOTA_BYTES,
} from "./limits.ts";
import { comparisonHolds, type ReadCost, readRange, scan } from "./range.ts";
import { deleteKeys, type EtcdStore, findLease, putKey } from "./store.ts";

interface Execution extends ReadCost {
  readonly before: EtcdStore;
  readonly written: Set<Key>;
  store: EtcdStore;
}

const TOO_MANY_OPERATIONS = invalid("too many operations in txn request");
const READS_TOO_MUCH = exhausted(`the transaction reads more than ${MAX_READ_BYTES} bytes`);

export function runTxn(
  before: EtcdStore,
  request: TxnRequest,
): { readonly store: EtcdStore; readonly response: TxnResponse } | EtcdError {
  const execution: Execution = { before, store: before, written: new Set(), readBytes: 0 };
  const response = runBranch(execution, request);
  if (isError(response)) return response;
  const { store } = execution;
  if (store.keyBytes > Math.max(QUOTA_BYTES, before.keyBytes)) {
    return exhausted("mvcc: database space exceeded");
  }
  return { store, response };
}

export const isReadOnly = ({ success, failure }: TxnRequest): boolean =>
  [...success, ...failure].every(({ request }) =>
    request?.case === "requestTxn" ? isReadOnly(request.value) : request?.case === "requestRange",
  );

/** The errors that do not depend on the store. */
export function validateTxn(request: TxnRequest): EtcdError | undefined {
  const problem = validateBranches(request, MAX_TXN_OPERATIONS);
  if (problem !== undefined) return problem;
  if (countOperations(request) > MAX_NESTED_OPERATIONS) return TOO_MANY_OPERATIONS;
  const isTooLarge = TxnRequest.encode(request).length > MAX_REQUEST_BYTES;
  return isTooLarge ? invalid("request is too large") : undefined;
}

/** etcd refuses such a range. Here it starts at the first key. */
export const hasRangeWithoutKey = ({ success, failure }: TxnRequest): boolean =>
  [...success, ...failure].some(({ request }) =>
    request?.case === "requestTxn"
      ? hasRangeWithoutKey(request.value)
      : request?.case === "requestRange" && request.value.key === "",
  );

const countOperations = ({ compare, success, failure }: TxnRequest): number =>
  [...success, ...failure].reduce(
    (sum, { request }) =>
      sum + 1 + (request?.case === "requestTxn" ? countOperations(request.value) : 0),
    compare.length,
  );

function validateBranches(txn: TxnRequest, limit: number): EtcdError | undefined {
  const count = Math.max(txn.compare.length, txn.success.length, txn.failure.length);
  if (count > limit) return TOO_MANY_OPERATIONS;
  if (txn.compare.some(({ key }) => key === "")) return NO_KEY;
  for (const operation of [...txn.success, ...txn.failure]) {
    const problem = validateOperation(operation, limit - count);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

function validateOperation({ request }: RequestOp, limit: number): EtcdError | undefined {
  if (request === undefined) return NO_KEY;
  if (request.case === "requestTxn") return validateBranches(request.value, limit);
  if (request.case === "requestRange") return undefined;
  if (request.value.key === "") return NO_KEY;
  if (request.case === "requestDeleteRange") return undefined;
  const { ignoreValue, value, ignoreLease, lease } = request.value;
  if (ignoreValue && value.length > 0) return invalid("value is provided");
  return ignoreLease && lease !== 0n ? invalid("lease is provided") : undefined;
}

function runBranch(execution: Execution, txn: TxnRequest): TxnResponse | EtcdError {
  const isOverLimit = (): boolean => execution.readBytes > MAX_READ_BYTES;
  const succeeded = txn.compare.every(
    (compare) => !isOverLimit() && comparisonHolds(execution.before, compare, execution),
  );
  const responses: ResponseOp[] = [];
  for (const operation of succeeded ? txn.success : txn.failure) {
    if (isOverLimit()) break;
    const response = runOperation(execution, operation);
    if (isError(response)) return response;
    responses.push(response);
  }
  return isOverLimit() ? READS_TOO_MUCH : { header: headerOf(execution), succeeded, responses };
}

function runOperation(execution: Execution, { request }: RequestOp): ResponseOp | EtcdError {
  if (request === undefined) return NO_KEY;
  if (request.case === "requestPut") return put(execution, request.value);
  if (request.case === "requestDeleteRange") return deleteRange(execution, request.value);
  if (request.case === "requestTxn") {
    const value = runBranch(execution, request.value);
    return isError(value) ? value : { response: { case: "responseTxn", value } };
  }
  const value = readRange(execution.store, request.value, execution);
  return isError(value) ? value : { response: { case: "responseRange", value } };
}

function put(execution: Execution, request: PutRequest): ResponseOp | EtcdError {
  const { store, written, before } = execution;
  const { key } = request;
  if (written.has(key)) return DUPLICATE_KEY;
  written.add(key);
  const previous = tree.get(store.keys, key);
  const value = request.ignoreValue ? previous?.value : request.value;
  const lease = request.ignoreLease ? previous?.lease : request.lease;
  if (value === undefined || lease === undefined) return invalid("key not found");
  if (lease !== 0n && findLease(store, lease) === undefined) return NO_LEASE;
  execution.store = putKey(store, before.revision + 1, { key, value, lease });
  const prevKv = request.prevKv ? previous : undefined;
  return { response: { case: "responsePut", value: { header: headerOf(execution), prevKv } } };
}

function deleteRange(execution: Execution, request: DeleteRangeRequest): ResponseOp | EtcdError {
  const pairs = scan(execution.store, request, execution);
  for (const pair of pairs) {
    if (execution.written.has(pair.key)) return DUPLICATE_KEY;
    execution.written.add(pair.key);
  }
  execution.store = deleteKeys(execution.store, execution.before.revision + 1, pairs);
  const prevKvs = request.prevKv ? pairs : [];
  const value = { header: headerOf(execution), deleted: pairs.length, prevKvs };
  return { response: { case: "responseDeleteRange", value } };
}

const headerOf = ({ store }: Execution): ResponseHeader =>
  ResponseHeader.make({ revision: store.revision });
