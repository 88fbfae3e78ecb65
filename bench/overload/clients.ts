/** The calls of the generator in Node.js, for Rutile and for etcd. */
import { pathToFileURL } from "node:url";
import { EMPTY_KEY, Key } from "../../engine/base/bytes.ts";
import { ClientError } from "../../client/core/errors.ts";
import * as etcd from "../../engine/protocol/gen/etcdserverpb.ts";
import { RESOURCE_EXHAUSTED } from "../../engine/protocol/status.ts";
import type * as Library from "../../client/index.ts";
import { createGrpcClient } from "../../runtime/grpc/client.ts";
import { keyOf, type Target } from "./protocol.ts";

/** Each call ends after `ms`. */
export interface Client {
  get(key: string, ms: number): Promise<unknown>;
  scan(firstRow: number, rows: number, ms: number): Promise<void>;
  write(keys: readonly string[], ms: number): Promise<void>;
  /** Reads the keys and writes them in a transaction, which is repeated after a conflict. */
  update(keys: readonly string[], ms: number): Promise<void>;
  close(): void;
}

const VALUE = Buffer.alloc(100, 7);
/** Values of the enums in etcd's `Compare`. */
const EQUAL = 0;
const MOD_REVISION = 2;
/** etcd's default limit for one transaction. */
const MAX_OPERATIONS = 128;
const ETCD_PAGE_ROWS = 1000;

const within = (ms: number): { readonly signal: AbortSignal } => ({
  signal: AbortSignal.timeout(ms),
});

export async function connect({ library, endpoints, priority }: Target): Promise<Client> {
  if (library === undefined) return connectEtcd(endpoints);
  const { connectTxn } = (await import(pathToFileURL(library).href)) as typeof Library;
  const options = priority === undefined ? {} : { priority };
  const { client, close } = connectTxn(endpoints, options);
  return {
    get: (key, ms) => client.get(key, within(ms)),
    async scan(firstRow, limit, ms) {
      let found = 0;
      for await (const _ of client.scan({ start: keyOf(firstRow), limit, ...within(ms) })) found++;
      checkRows(found, limit);
    },
    write: (keys, ms) =>
      client.transaction(async (t) => {
        for (const key of keys) await t.put(key, VALUE);
      }, within(ms)),
    update: (keys, ms) =>
      client.transaction(async (t) => {
        await t.batchGet(keys);
        for (const key of keys) await t.put(key, VALUE);
      }, within(ms)),
    close,
  };
}

function connectEtcd(leader: string): Client {
  const client = createGrpcClient(leader);
  const { Range, Txn } = etcd.KV_SERVICE.methods;
  const range = async (key: Key, rangeEnd: Key, endMs: number): Promise<number> => {
    const answer = await client.unary(Range, Range.request.make({ key, rangeEnd }), until(endMs));
    if (!answer.ok) throw new ClientError("timeout", answer.message);
    return answer.response.kvs.length;
  };
  const transact = async (
    success: readonly etcd.RequestOp[],
    endMs: number,
    compare: readonly etcd.Compare[] = [],
  ): Promise<etcd.TxnResponse> => {
    const answer = await client.unary(Txn, Txn.request.make({ compare, success }), until(endMs));
    if (answer.ok) return answer.response;
    const isWrite = success[0]?.request?.case === "requestPut";
    const isUnknown = isWrite && answer.code !== RESOURCE_EXHAUSTED;
    throw new ClientError(isUnknown ? "undetermined" : "timeout", answer.message);
  };
  return {
    get: (key, ms) => range(Key(key), EMPTY_KEY, performance.now() + ms),
    // etcd visits every key of a range even with a limit, so each page has an exact end.
    async scan(firstRow, rows, ms) {
      const endMs = performance.now() + ms;
      for (let from = firstRow; from < firstRow + rows; from += ETCD_PAGE_ROWS) {
        const to = Math.min(from + ETCD_PAGE_ROWS, firstRow + rows);
        checkRows(await range(Key(keyOf(from)), Key(keyOf(to)), endMs), to - from);
      }
    },
    async write(keys, ms) {
      const endMs = performance.now() + ms;
      for (let from = 0; from < keys.length; from += MAX_OPERATIONS)
        await transact(keys.slice(from, from + MAX_OPERATIONS).map(putOf), endMs);
    },
    async update(keys, ms) {
      const endMs = performance.now() + ms;
      for (;;) {
        const { responses } = await transact(keys.map(getOf), endMs);
        const compare = keys.map((key, i) => unchangedSince(key, responses[i]!));
        if ((await transact(keys.map(putOf), endMs, compare)).succeeded) return;
      }
    },
    close: () => client.close(),
  };
}

function until(endMs: number): { readonly timeoutMs: number } {
  const timeoutMs = Math.ceil(endMs - performance.now());
  if (timeoutMs <= 0) throw new ClientError("timeout", "the deadline has passed");
  return { timeoutMs };
}

const getOf = (key: string): etcd.RequestOp => ({
  request: { case: "requestRange", value: etcd.RangeRequest.make({ key: Key(key) }) },
});

const putOf = (key: string): etcd.RequestOp => ({
  request: { case: "requestPut", value: etcd.PutRequest.make({ key: Key(key), value: VALUE }) },
});

function unchangedSince(key: string, { response }: etcd.ResponseOp): etcd.Compare {
  if (response?.case !== "responseRange") throw new Error("etcd has not answered a read");
  const value = response.value.kvs[0]?.modRevision ?? 0;
  const targetUnion = { case: "modRevision", value } as const;
  return { key: Key(key), rangeEnd: EMPTY_KEY, result: EQUAL, target: MOD_REVISION, targetUnion };
}

function checkRows(found: number, expected: number): void {
  if (found !== expected) throw new Error(`a scan has returned ${found} of ${expected} rows`);
}
