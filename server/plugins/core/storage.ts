/** A plugin's access to its region: raw requests to the local store, one at a time. */
import { keyAfter } from "../../../engine/base/bytes.ts";
import { isEmptyRange } from "../../../engine/base/range.ts";
import { listOf, pairsOf } from "../../../client/core/arguments.ts";
import {
  type BytesLike,
  bytesOf,
  keyOf,
  keyText,
  type KeyValue,
  keyValue,
} from "../../../client/core/bytes.ts";
import type { ResponseOf } from "../../../client/core/routing/cluster.ts";
import { refuseIgnored } from "../../../client/core/delete-options.ts";
import { keyFailure } from "../../../client/core/locks/key-errors.ts";
import type { Error as RegionError } from "../../../engine/protocol/gen/errorpb.ts";
import * as rpc from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import type { PluginRange, PluginStorage } from "../../../client/core/raw/plugin-types.ts";

const PAGE_PAIRS = 4096;
const PAGE_BYTES = 1 << 20;

export type StorageCall = Extract<
  TikvCall,
  { method: "RawBatchGet" | "RawScan" | "RawBatchPut" | "RawBatchDelete" | "RawDeleteRange" }
>;

/** Sends a request to the local store. */
export type StoragePort = (call: StorageCall) => Promise<TikvReply["response"]>;

export class RegionStorage implements PluginStorage {
  /** The first error that another attempt or store can cure. It fails all later operations. */
  regionError: RegionError | undefined;
  hasWritten = false;
  readonly #request: rpc.RawCoprocessorRequest;
  readonly #port: StoragePort;
  #last: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(request: rpc.RawCoprocessorRequest, port: StoragePort) {
    this.#request = request;
    this.#port = port;
  }

  /** Rejects new operations and waits for those that have begun. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#last;
  }

  async get(key: BytesLike): Promise<Uint8Array | undefined> {
    return (await this.batchGet([key]))[0]?.value;
  }

  async batchGet(keys: readonly BytesLike[]): Promise<readonly KeyValue[]> {
    const request = rpc.RawBatchGetRequest.make({ keys: listOf("keys", keys).map(keyOf) });
    return (await this.#send({ method: "RawBatchGet", request })).pairs.map(pairOf);
  }

  async *scan(range?: PluginRange): AsyncGenerator<KeyValue, void, undefined> {
    for (const bounds of range === undefined ? this.#request.ranges : [boundsOf(range)]) {
      const { endKey } = bounds;
      for (let { startKey } = bounds; !isEmptyRange({ start: startKey, end: endKey });) {
        const limits = { limit: PAGE_PAIRS, pageBytes: PAGE_BYTES };
        const request = rpc.RawScanRequest.make({ startKey, endKey, ...limits });
        const { kvs, hasMore } = await this.#send({ method: "RawScan", request });
        for (const pair of kvs) yield pairOf(pair);
        const last = kvs.at(-1);
        if (last === undefined || (!hasMore && kvs.length < PAGE_PAIRS)) break;
        startKey = keyAfter(last.key);
      }
    }
  }

  put(key: BytesLike, value: BytesLike): Promise<void> {
    return this.batchPut([[key, value]]);
  }

  async batchPut(given: readonly (readonly [BytesLike, BytesLike])[]): Promise<void> {
    const pairs = pairsOf(given).map(([key, value]) =>
      rpc.KvPair.make({ key: keyOf(key), value: bytesOf(value) }),
    );
    if (pairs.length > 0)
      await this.#send({ method: "RawBatchPut", request: rpc.RawBatchPutRequest.make({ pairs }) });
  }

  delete(key: BytesLike): Promise<void> {
    return this.batchDelete([key]);
  }

  async batchDelete(keys: readonly BytesLike[]): Promise<void> {
    const request = rpc.RawBatchDeleteRequest.make({ keys: listOf("keys", keys).map(keyOf) });
    if (request.keys.length > 0) await this.#send({ method: "RawBatchDelete", request });
  }

  async deleteRange(range: PluginRange): Promise<void> {
    refuseIgnored("deleteRange", range, { start: true, end: true });
    const request = rpc.RawDeleteRangeRequest.make(boundsOf(range));
    if (isEmptyRange({ start: request.startKey, end: request.endKey })) return;
    await this.#send({ method: "RawDeleteRange", request });
  }

  #send<Call extends StorageCall>(call: Call): Promise<ResponseOf<Call["method"]>> {
    if (this.#isClosed) throw new Error("storage was used after the call had returned");
    const sent = this.#last.then(() => this.#perform(call));
    this.#last = sent.catch(() => undefined);
    return sent as Promise<ResponseOf<Call["method"]>>;
  }

  async #perform({ method, request }: StorageCall): Promise<unknown> {
    if (this.regionError !== undefined) throw new Error(this.regionError.message);
    const call = { method, request: { ...request, context: this.#request.context } } as StorageCall;
    const response = (await this.#port(call)) as ResponseOf<StorageCall["method"]>;
    const { regionError } = response;
    if (regionError?.keyNotInRegion !== undefined) {
      throw new Error(`key "${keyText(regionError.keyNotInRegion.key)}" is outside the region`);
    }
    if (regionError !== undefined) {
      if (regionError.raftEntryTooLarge === undefined) this.regionError = regionError;
      throw new Error(regionError.message);
    }
    if ("error" in response && response.error !== "") throw new Error(response.error);
    this.hasWritten ||= method !== "RawScan" && method !== "RawBatchGet";
    return response;
  }
}

const boundsOf = ({ start, end }: PluginRange): rpc.KeyRange => ({
  startKey: keyOf(start),
  endKey: keyOf(end),
});

function pairOf({ key, value, error }: rpc.KvPair): KeyValue {
  if (error !== undefined) throw keyFailure(error);
  return keyValue(key, value);
}
