/** Records that cannot be decoded, as the raw writes of releases before 0.14.0 could leave them. */
import * as assert from "uvu/assert";
import { Key, keyAfter } from "../../../engine/base/bytes.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { encodeKey, versionKey } from "../../../engine/mvcc/keys.ts";
import { show } from "../../../sim/checkers/protocol/match.ts";
import { storeCall, type StoreMethod } from "../../../sim/workloads/protocol/store-round.ts";
import { METHODS, validFields } from "../../../sim/workloads/protocol/txn/rejections.ts";
import { suite } from "../../harness.ts";
import { bytes } from "../../rig/store/calls.ts";
import { RunningCluster } from "../../rig/store/clients.ts";
import { plant } from "../../rig/store/planting.ts";

const test = suite("store: malformed records");

const [KEY, TS] = [Key("k"), 20n];
const LOCK_ONLY: readonly StoreMethod[] = [
  "KvBufferBatchGet",
  "KvScanLock",
  "KVPessimisticRollback",
  "KvTxnHeartBeat",
];

for (const cf of ["lock", "write"] as const) {
  test(`every call names a malformed ${cf} record and changes nothing, until it is deleted`, () => {
    const store = new RunningCluster(1);
    const send = (method: StoreMethod, fields: object): string =>
      show(store.send(storeCall(method, fields, store.context())).response);
    const key = cf === "lock" ? encodeKey(KEY) : versionKey(encodeKey(KEY), Timestamp(TS - 1n));
    const head = cf === "lock" ? "P\x02k\x01\x01" : "P\x01";
    const tails = ["?", "v\x05ab", "v\x01av\x01a", "l\0\0"].map((tail) => head + tail);
    const calls: (readonly [StoreMethod, object])[] = [
      ...[...METHODS, "MvccGetByKey" as const]
        .filter((method) => cf === "lock" || !LOCK_ONLY.includes(method))
        .map((method) => [method, validFields(method, KEY, TS) as object] as const),
      ["KvScan", { startKey: keyAfter(KEY), endKey: KEY, reverse: true, limit: 1, version: TS }],
      cf === "lock"
        ? ["KvResolveLock", { startVersion: TS }]
        : ["MvccGetByStartTs", { startTs: TS }],
    ];
    const before = send("MvccGetByKey", { key: KEY });
    for (const value of ["", `?${head.slice(1)}`, "P", "P\x80", ...tails]) {
      plant(store, cf, [{ key, value: bytes(value) }]);
      for (const [method, fields] of calls)
        assert.match(send(method, fields), "damaged record", `${method} of ${show(value)}`);
      send("RawDelete", { cf, key });
      assert.is(send("MvccGetByKey", { key: KEY }), before);
    }
  });
}

test.run();
