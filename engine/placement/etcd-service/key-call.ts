/**
 * Calls that are served as one etcd transaction, and the parts that such transactions are made of.
 */
import { assert } from "../../base/assert.ts";
import { type Key, keyFromBytes, keyToBytes, prefixEnd } from "../../base/bytes.ts";
import {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  TxnRequest,
} from "../../protocol/gen/etcdserverpb.ts";
import type {
  DeleteRangeResponse,
  PutResponse,
  RangeResponse,
  RequestOp,
  ResponseHeader,
  TxnResponse,
} from "../../protocol/gen/etcdserverpb.ts";
import { readUtf8, utf8Size, writeUtf8 } from "../../protocol/utf8.ts";
import { type Answer, type CallContext, propose } from "../answer.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { warnRarely } from "../schedule/timers.ts";
import type { PlacementCall } from "../types.ts";
import type { EtcdCommand } from "../etcd/apply.ts";
import { type EtcdError, isError } from "../etcd/errors.ts";
import { etcdOf } from "../etcd/gc-keys.ts";
import type { KeySpan } from "../etcd/store.ts";
import { hasRangeWithoutKey, isReadOnly, runTxn, validateTxn } from "../etcd/txn.ts";

export interface KeyCall<Request> {
  readonly txn: (request: Request) => TxnRequest | EtcdError;
  readonly reply: (context: CallContext, response: TxnResponse, request: Request) => Answer;
}

export type KeyCalls = {
  readonly [C in PlacementCall as C["method"]]?: KeyCall<C["request"]>;
};

/** A read is answered at once, under the leader's Raft lease. */
export function startKeyCall<R>(context: CallContext, call: KeyCall<R>, request: R): Answer {
  const txn = call.txn(request);
  if (isError(txn)) return txn;
  const problem = validateTxn(txn);
  if (problem !== undefined) return problem;
  if (hasRangeWithoutKey(txn)) {
    warnRarely(
      context,
      "an etcd range has no key, which etcd refuses; use \\0 for the first key",
      {},
    );
  }
  if (!isReadOnly(txn)) return proposeEtcd({ type: "txn", request: txn });
  const ran = runTxn(etcdOf(context.catalog), txn);
  return isError(ran) ? ran : call.reply(context, ran.response, request);
}

export const proposeEtcd = (command: EtcdCommand): Answer => propose({ type: "etcd", command });

export const memberHeader = (catalog: Catalog, member: number, term: number): ResponseHeader => ({
  clusterId: catalog.clusterId ?? 0n,
  memberId: BigInt(member),
  revision: etcdOf(catalog).revision,
  raftTerm: term,
});

export const leaderHeader = ({ catalog, config, leadership }: CallContext): ResponseHeader =>
  memberHeader(catalog, config.id, leadership.term);

export const txnOf = (success: readonly RequestOp[]): TxnRequest => TxnRequest.make({ success });

export const rangeOp = (fields: Partial<RangeRequest>): RequestOp => ({
  request: { case: "requestRange", value: RangeRequest.make(fields) },
});

export const putOp = (fields: Partial<PutRequest>): RequestOp => ({
  request: { case: "requestPut", value: PutRequest.make(fields) },
});

export const deleteOp = (fields: Partial<DeleteRangeRequest>): RequestOp => ({
  request: { case: "requestDeleteRange", value: DeleteRangeRequest.make(fields) },
});

export function rangeResult({ responses }: TxnResponse, index = 0): RangeResponse {
  const response = responses[index]?.response;
  assert(response?.case === "responseRange", "a range has a range response");
  return response.value;
}

export function putResult({ responses }: TxnResponse): PutResponse {
  const response = responses[0]?.response;
  assert(response?.case === "responsePut", "a put has a put response");
  return response.value;
}

export function deleteResult({ responses }: TxnResponse): DeleteRangeResponse {
  const response = responses[0]?.response;
  assert(response?.case === "responseDeleteRange", "a deletion has a deletion response");
  return response.value;
}

export const prefixSpan = (key: Key): KeySpan => ({ key, rangeEnd: prefixEnd(key) });

export function bytesOfText(text: string): Uint8Array {
  const bytes = new Uint8Array(utf8Size(text));
  writeUtf8(text, bytes, 0);
  return bytes;
}

export const keyOfText = (text: string): Key => keyFromBytes(bytesOfText(text));

export const textOfKey = (key: Key): string => readUtf8(keyToBytes(key), 0, key.length) ?? key;
