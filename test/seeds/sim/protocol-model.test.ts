import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { LockInfo, Mutation } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { TIKV_SERVICE, type TikvCall } from "../../../engine/protocol/services.ts";
import { checkTxnHistory } from "../../../sim/checkers/protocol/txn/model.ts";
import { EMPTY_ROW } from "../../../sim/checkers/protocol/txn/records.ts";
import { storeCall } from "../../../sim/workloads/protocol/store-round.ts";
import { suite } from "../../harness.ts";

const test = suite("sim/protocol model");

const [a, b] = [Key("a"), Key("b")];
const get = storeCall("KvGet", { key: a, version: 50n }, {});

function prewrite(keys: Key[], tryOnePc: boolean) {
  const mutations = keys.map((key) => Mutation.make({ key }));
  return storeCall("KvPrewrite", { mutations, primaryLock: b, startVersion: 10n, tryOnePc }, {});
}

function verdictAfterRead(...steps: [TikvCall, object][]) {
  const attempts = [[get, { notFound: true }] as const, ...steps].map(([call, response], i) => ({
    call,
    response: TIKV_SERVICE.methods[call.method].response.make(response),
    start: 2 * i,
    end: 2 * i + 1,
    bounds: EVERYWHERE,
    isRejected: false,
    maxTs: undefined,
    sentMs: 0,
    answeredMs: 0,
  }));
  const initial = new Map([a, b].map((key) => [key, EMPTY_ROW]));
  return checkTxnHistory({ initial, attempts, lastIssued: 60n, mayLoseLocks: false }).type;
}

test("a calculated commit timestamp must exceed earlier reads", () => {
  assert.is(verdictAfterRead([prewrite([a, b], true), { onePcCommitTs: 51n }]), "legal");
  assert.is(verdictAfterRead([prewrite([a, b], true), { onePcCommitTs: 50n }]), "illegal");
});

test("the lock of a prewrite that falls back to two phases need not", () => {
  const locked = LockInfo.make({ key: a, primaryLock: b, lockVersion: 10n, minCommitTs: 21n });
  const verdict = verdictAfterRead(
    [prewrite([b], false), {}],
    [prewrite([a, b], true), {}],
    [get, { error: { locked } }],
  );
  assert.is(verdict, "legal");
});

test.run();
