/** Draws reads, raw writes and imports, with every option that changes a result. */
import { Key, keyAfter, keyToBytes } from "../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import {
  ImportRequest,
  IsolationLevel,
  KvPair,
  Mutation,
  Op,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { below, between, sample } from "../../base/random.ts";
import { variantsOf } from "../../checkers/variants/values.ts";
import { storeCall } from "../../workloads/protocol/store-round.ts";
import type { Model, Region } from "./model.ts";

/** Ascending. Most come from a few neighbours, so that tables cover fields of the region. */
export function someKeys(model: Model, { keys }: Region, most: number = 4): Key[] {
  const start = model.oneIn(4) ? 0 : below(model.random, keys.length);
  const near = model.oneIn(6) ? keys : keys.slice(start, start + most);
  return sample(model.random, near, between(model.random, 1, most));
}

export function someRange(model: Model, region: Region): Region["range"] {
  const keys = someKeys(model, region, 8);
  const startKey = model.oneIn(5) ? region.range.startKey : keys[0]!;
  return { startKey, endKey: model.oneIn(5) ? region.range.endKey : keyAfter(keys.at(-1)!) };
}

/** Values above 255 bytes are stored apart from their record. */
function someValue(model: Model): Uint8Array {
  const extra = model.padding > 0 && model.oneIn(10) ? 100 * model.padding : 0;
  const length = model.oneOf(0, 5, 5, 5, 30, 30, 255, 256 + extra);
  return keyToBytes(Key(`${below(model.random, 1e5)} `.padEnd(length, "-").slice(0, length)));
}

export function mutationOf(model: Model, key: Key, op: Op): Mutation {
  if (op !== Op.Put && op !== Op.Insert) return Mutation.make({ op, key });
  if (!model.oneIn(3)) return Mutation.make({ op, key, value: someValue(model) });
  const expiresAtMs = model.nowMs + model.oneOf(0, 1, 10_000, 300_000, 3_600_000);
  const expiring = op === Op.Put ? Op.ExpiringPut : Op.ExpiringInsert;
  return Mutation.make({ op: expiring, key, value: someValue(model), expiresAtMs });
}

export function importRequest(model: Model, region: Region, commitVersion: bigint): ImportRequest {
  const mutations = someKeys(model, region, 10).map((key) =>
    mutationOf(model, key, model.oneOf(Op.Put, Op.Put, Op.Del)),
  );
  return ImportRequest.make({ mutations, commitVersion });
}

/** A timestamp at or above the safe point, mostly next to one at which the key changes. */
export function someTimestamp(model: Model, region: Region, key: Key): bigint {
  const { locks, writes } = region.rows.get(key)!;
  const instants = [...locks, ...writes].flatMap((record) => [
    "commitTs" in record ? record.commitTs : record.startTs,
    BigInt(record.expiresAtMs ?? 0) << 18n,
  ]);
  const later = instants.filter((ts) => ts > region.safePoint);
  const drawn = model.oneOf(model.now, region.safePoint + 1n, ...later) - model.oneOf(0n, 0n, 1n);
  return drawn < region.safePoint ? region.safePoint : drawn;
}

export function txnRead(model: Model, region: Region): TikvCall {
  const keys = someKeys(model, region);
  const key = model.oneOf(...keys);
  const [a, b] = [someTimestamp(model, region, key), someTimestamp(model, region, key)];
  const version = model.oneOf(a, a, model.now, MAX_TIMESTAMP);
  const holders = [...region.rows.values()].flatMap(({ locks }) =>
    locks.map((lock) => lock.startTs),
  );
  const { SI, RC, RCCheckTS } = IsolationLevel;
  const context = {
    isolationLevel: model.oneOf(SI, SI, SI, RC, RCCheckTS),
    resolvedLocks: holders.filter(() => model.oneIn(6)),
    committedLocks: model.oneIn(2) ? holders : [],
  };
  const point = { version, needCommitTs: model.oneIn(3) };
  const range = someRange(model, region);
  const limit = model.oneOf(1, 3, 1000, 1000);
  const page = { limit, keyOnly: model.oneIn(4), pageBytes: model.oneOf(0, 0, 200) };
  const scan = { ...range, ...page, version, sampleStep: model.oneOf(0, 0, 0, 2) };
  const reversed = { startKey: range.endKey, endKey: range.startKey, reverse: true };
  const changes = { withTimestamps: true, version: a, changedAfter: b < a ? b : 0n };
  const startTs = model.oneOf(model.now + 1n, ...holders);
  return model.oneOf<() => TikvCall>(
    () => storeCall("KvGet", { ...point, key }, context),
    () => storeCall("KvBatchGet", { ...point, keys }, context),
    () => storeCall("KvScan", scan, context),
    () => storeCall("KvScan", { ...scan, ...reversed }, context),
    () => storeCall("KvScan", { ...scan, ...changes }, context),
    () =>
      model.oneOf(
        storeCall("KvScanLock", { ...range, maxVersion: version, limit: limit % 1000 }),
        storeCall("KvBufferBatchGet", { keys, version: startTs }),
        storeCall("MvccGetByKey", { key }),
        storeCall("MvccGetByStartTs", { startTs }),
      ),
  )();
}

export function rawRead(model: Model, region: Region): TikvCall {
  const keys = someKeys(model, region);
  const [range, other] = [someRange(model, region), someRange(model, region)];
  const [reverse, limit] = [model.oneIn(2), model.oneOf(1, 3, 1000)];
  const directed = (one: Region["range"]): Region["range"] =>
    reverse ? { startKey: one.endKey, endKey: one.startKey } : one;
  const fields = {
    cf: model.oneOf("", "", "write"),
    key: keys[0]!,
    keys,
    reverse,
    keyOnly: model.oneIn(4),
  };
  const page = { limit, withExpiry: model.oneIn(2), pageBytes: model.oneOf(0, 200) };
  return model.oneOf<() => TikvCall>(
    () => storeCall(model.oneOf("RawGet", "RawGetKeyTTL", "RawBatchGet"), fields),
    () => storeCall("RawScan", { ...fields, ...page, ...directed(range) }),
    () =>
      storeCall("RawBatchScan", {
        ...fields,
        eachLimit: limit,
        ranges: [range, other].map(directed),
      }),
  )();
}

export function rawWrite(model: Model, region: Region): TikvCall {
  const keys = someKeys(model, region, 6);
  const ttl = model.oneOf(0n, 0n, 1n, 60n, 3600n);
  const fields = {
    cf: model.oneOf("", "", "write"),
    key: keys[0]!,
    keys,
    value: someValue(model),
    ttl,
  };
  const pairs = keys.map((key) => KvPair.make({ key, value: someValue(model) }));
  const previousValue = keyToBytes(
    Key(region.raw.get(`${fields.cf || "default"} ${fields.key}`)?.value ?? ""),
  );
  const swap = { previousValue, previousNotExist: model.oneIn(2), delete: model.oneIn(3) };
  if (model.oneIn(10))
    return storeCall("RawDeleteRange", { cf: fields.cf, ...someRange(model, region) });
  if (model.oneIn(2)) return storeCall("RawBatchPut", { cf: fields.cf, pairs, ttls: [ttl] });
  return storeCall(model.oneOf("RawPut", "RawDelete", "RawBatchDelete", "RawCompareAndSwap"), {
    ...fields,
    ...swap,
  });
}

/** `call` with another value in one field, which may make it invalid. */
export function changed(model: Model, region: Region, call: TikvCall): TikvCall {
  const variants = variantsOf(call.request, (field, name) => {
    if (name === "cf") return ["lock", "other"];
    if (name === "op") return [...Array(10).keys()];
    if (typeof field === "boolean") return [!field];
    if (typeof field === "number") return [0, 1, 2];
    if (name === "changedAfter") return [];
    if (typeof field === "bigint") return field < model.now ? [field + 1n, model.now] : [field];
    if (name === "startKey" || name === "endKey") return ["", model.oneOf(...region.keys)];
    if (typeof field === "string") return [model.oneOf(...region.keys)];
    return Array.isArray(field) ? [field.slice(1), [...field, ...field], field.toReversed()] : [];
  });
  return { ...call, request: model.oneOf(...variants)[1] } as TikvCall;
}
