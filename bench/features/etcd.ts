/** Plain keys in etcd, through the gRPC client that `rutile/client` also uses. */
import { PassThrough } from "node:stream";
import { EMPTY_KEY, Key, prefixEnd } from "../../engine/base/bytes.ts";
import * as etcd from "../../engine/protocol/gen/etcdserverpb.ts";
import { createGrpcClient } from "../../runtime/grpc/client.ts";
import { type Keys, WATCHED } from "./target.ts";

/** Values of the enums in etcd's `Compare`. */
const [EQUAL, VALUE] = [0, 3];
const PAGE_KEYS = 256;
const { Range, Put, Txn, DeleteRange } = etcd.KV_SERVICE.methods;

function responseOf<T>(answer: { ok: true; response: T } | { ok: false; message: string }): T {
  if (!answer.ok) throw new Error(`etcd refused a call: ${answer.message}`);
  return answer.response;
}

const putOf = (key: string, value: Uint8Array): etcd.RequestOp => ({
  request: { case: "requestPut", value: Put.request.make({ key: Key(key), value }) },
});

const getOf = (key: string): etcd.RequestOp => ({
  request: { case: "requestRange", value: Range.request.make({ key: Key(key) }) },
});

export function etcdKeys(address: string): Keys {
  const client = createGrpcClient(address);
  const range = (fields: Partial<etcd.RangeRequest>): Promise<etcd.RangeResponse> =>
    client.unary(Range, Range.request.make(fields)).then(responseOf);
  const txn = (fields: Partial<etcd.TxnRequest>): Promise<etcd.TxnResponse> =>
    client.unary(Txn, Txn.request.make(fields)).then(responseOf);
  const putMany: Keys["putMany"] = (keys, value) =>
    txn({ success: keys.map((key) => putOf(key, value)) });
  return {
    get: async (key) => (await range({ key: Key(key) })).kvs[0]?.value,
    getMany: async (keys) =>
      (await txn({ success: keys.map(getOf) })).responses.filter(
        ({ response }) => response?.case === "responseRange" && response.value.count === 1,
      ).length,
    put: (key, value) =>
      client.unary(Put, Put.request.make({ key: Key(key), value })).then(responseOf),
    putMany,
    async swap(key, expected, value) {
      const targetUnion = { case: "value", value: expected } as const;
      const compare = [
        { key: Key(key), rangeEnd: EMPTY_KEY, result: EQUAL, target: VALUE, targetUnion },
      ];
      return (await txn({ compare, success: [putOf(key, value)] })).succeeded;
    },
    async scan(start, end) {
      for (let key = Key(start), count = 0; ;) {
        const { kvs, more } = await range({ key, rangeEnd: Key(end), limit: PAGE_KEYS });
        count += kvs.length;
        if (!more) return count;
        key = Key(`${kvs.at(-1)!.key}\0`);
      }
    },
    deleteRange: (start, end) =>
      client
        .unary(DeleteRange, DeleteRange.request.make({ key: Key(start), rangeEnd: Key(end) }))
        .then(responseOf),
    commit: putMany,
    position: async () => BigInt((await range({ key: Key(WATCHED) })).header!.revision),
    async *watch(from) {
      const counts = new PassThrough({ objectMode: true });
      const stream = client.stream(etcd.WATCH_SERVICE.methods.Watch, {
        message: ({ events }) => {
          if (events.length > 0) counts.write(events.length);
        },
        ended: ({ message }) => void counts.destroy(new Error(`etcd ends the watch: ${message}`)),
      });
      const value = etcd.WatchCreateRequest.make({
        key: Key(WATCHED),
        rangeEnd: prefixEnd(Key(WATCHED)),
        startRevision: Number(from) + 1,
        prevKv: true,
        fragment: true,
      });
      stream.send(etcd.WatchRequest.make({ requestUnion: { case: "createRequest", value } }));
      try {
        yield* counts as AsyncIterable<number>;
      } finally {
        stream.cancel();
      }
    },
  };
}
