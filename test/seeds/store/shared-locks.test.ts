import * as assert from "uvu/assert";
import { hex, Key } from "../../../engine/base/bytes.ts";
import type { Ticket } from "../../../engine/base/ids.ts";
import { decodeLock, encodeLock, MAX_HOLDERS } from "../../../engine/mvcc/record/lock.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { suite } from "../../harness.ts";
import { commitCall, getCall, lockCall, prewriteCall, said } from "../../rig/store/calls.ts";
import { RunningCluster } from "../../rig/store/clients.ts";

const test = suite("store: shared locks");

const KEY = Key("k");
const secondary = (op: kv.Op): Pick<kv.PrewriteRequest, "mutations" | "primaryLock"> => ({
  mutations: [kv.Mutation.make({ op, key: KEY })],
  primaryLock: Key("primary"),
});

class Store extends RunningCluster {
  submit(call: TikvCall): Ticket {
    return this.ask(this.nodes[0]!, call);
  }

  reply(ticket: Ticket): string {
    return said(this.replies.get(ticket));
  }

  share(ts: bigint): Ticket {
    return this.submit(lockCall(this.context(), KEY, ts, secondary(kv.Op.SharedPessimisticLock)));
  }

  lock(ts: bigint, key: string = KEY): Ticket {
    return this.submit(lockCall(this.context(), key, ts));
  }

  prewrite(ts: bigint, more: Partial<kv.PrewriteRequest> = {}): string {
    const pessimisticActions = [kv.PrewriteRequest_PessimisticAction.DO_PESSIMISTIC_CHECK];
    const fields = { ...secondary(kv.Op.SharedLock), forUpdateTs: ts, pessimisticActions, ...more };
    return said(this.send(prewriteCall(this.context(), KEY, "", ts, fields)));
  }

  release(ts: bigint): void {
    const fields = { context: this.context(), startVersion: ts, forUpdateTs: ts };
    this.send({
      method: "KVPessimisticRollback",
      request: kv.PessimisticRollbackRequest.make(fields),
    });
  }

  holders(maxVersion = 1000n): string {
    const request = kv.ScanLockRequest.make({ context: this.context(), maxVersion });
    const { locks } = this.send({ method: "KvScanLock", request }).response as kv.ScanLockResponse;
    const holders = locks.flatMap(({ sharedLockInfos }) => sharedLockInfos);
    return holders
      .map(({ lockVersion, lockType }) => `${lockVersion} ${kv.OpName(lockType)}`)
      .join();
  }
}

function sharedBy(...holders: readonly bigint[]): Store {
  const store = new Store(1);
  for (const ts of holders) assert.is(store.reply(store.share(ts)), "done");
  return store;
}

test("a shared lock blocks writers but not readers, and each holder ends on its own", () => {
  const store = sharedBy(20n, 10n, 30n, 40n);
  assert.is(store.prewrite(20n), "done");
  assert.is(store.holders(20n), "10 PessimisticLock,20 Lock");
  assert.is(said(store.send(getCall(store.context(), KEY, 50n))), "none");
  assert.is(said(store.send(prewriteCall(store.context(), KEY, "v", 50n))), "locked by 10");
  store.release(40n);
  const txnInfos = [{ txn: 10n }, { txn: 20n, status: 60n }].map((info) => kv.TxnInfo.make(info));
  const request = kv.ResolveLockRequest.make({ context: store.context(), txnInfos });
  store.send({ method: "KvResolveLock", request });
  assert.is(store.holders(), "30 PessimisticLock");
  assert.is(store.prewrite(30n), "done");
  assert.is(said(store.send(commitCall(store.context(), KEY, 30n, 55n))), "done");
  assert.is(store.holders(), "");
  assert.is(store.reply(store.lock(58n)), "conflict with 20");
});

test("an exclusive request waits for all holders, and later shared requests wait too", () => {
  const store = sharedBy(10n, 20n);
  const waiting = [store.lock(30n), store.share(40n)];
  const replies = (): string => waiting.map((ticket) => store.reply(ticket)).join();
  store.release(10n);
  store.run(200);
  assert.is(replies(), "nothing,nothing");
  store.release(20n);
  assert.is(replies(), "conflict with 20,nothing");
});

test("a deadlock with a later holder is found when the earlier ones have left", () => {
  const store = sharedBy(10n, 20n);
  store.lock(30n, "other");
  const exclusive = store.lock(30n);
  store.lock(20n, "other");
  store.release(10n);
  assert.is(store.reply(exclusive), "deadlock 20>30 30>20");
});

test("of two holders that upgrade, one gets a deadlock and the other the lock", () => {
  const store = sharedBy(10n, 20n);
  const first = store.lock(10n);
  assert.is(store.reply(store.lock(20n)), "deadlock 10>20 20>10");
  store.release(20n);
  assert.is(store.reply(first), "done");
  assert.is(store.reply(store.share(30n)), "nothing");
});

test("holders are bounded, commit in two phases, and cannot write", () => {
  const store = sharedBy(...Array.from({ length: MAX_HOLDERS }, (_, i) => BigInt(i + 1)));
  assert.is(store.reply(store.share(999n)), "nothing");
  for (const more of [{ useAsyncCommit: true }, { tryOnePc: true }, { primaryLock: KEY }]) {
    assert.match(store.prewrite(1n, more), "a secondary key of a plain two-phase commit");
  }
  assert.match(store.prewrite(1n, secondary(kv.Op.Put)), "LockIsShared");
});

test("the record of a shared lock lists its holders in order", () => {
  const [first, second] = ["0a5302700a01", "0a4c02711401"];
  const decode = (text: string): ReturnType<typeof decodeLock> =>
    decodeLock(Buffer.from(text, "hex"));
  const decoded = decode(`4802${first}${second}`);
  assert.ok(decoded.ok);
  assert.equal([decoded.lock.startTs, decoded.lock.sharedWith?.[0]?.startTs], [10n, 20n]);
  assert.is(hex(encodeLock(decoded.lock)), `4802${first}${second}`);
  for (const bad of [`4802${second}${first}`, `4802${first}`, `4801${first}00`, "4800"]) {
    assert.not.ok(decode(bad).ok, bad);
  }
});

test.run();
