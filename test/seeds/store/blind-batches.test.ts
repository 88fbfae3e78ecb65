/** A prewrite of many puts or deletes skips older tables, and gives the same answers. */
import * as assert from "uvu/assert";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { stackOf } from "../../../engine/storage/state.ts";
import { suite } from "../../harness.ts";
import { bytes, LATE, prewriteCall, said } from "../../rig/store/calls.ts";
import { numberedKeys, RunningCluster } from "../../rig/store/clients.ts";

const test = suite("store: blind batches");

const KEYS = numberedKeys(40);

/** Each write is flushed before the next one. */
class Store extends RunningCluster {
  constructor() {
    super(1, { memtableBytes: 1024 });
  }

  prewrite(op: kv.Op, start: bigint, more: Partial<kv.PrewriteRequest> = {}): kv.PrewriteResponse {
    const value = bytes(op === kv.Op.Del ? "" : "v");
    const mutations = KEYS.map((key) => kv.Mutation.make({ op, key, value }));
    const fields = { mutations, tryOnePc: true, ...more };
    const { response } = this.send(prewriteCall(this.context(), KEYS[0]!, "", start, fields));
    this.flush();
    return response as kv.PrewriteResponse;
  }

  flush(): void {
    this.run(4000);
    const { memtable, layers } = stackOf(this.nodes[0]!.state!.storage);
    assert.is(memtable.entries.write.size + memtable.entries.lock.size + layers.length, 0);
  }
}

const saidTo = (response: kv.PrewriteResponse): string => said({ method: "KvPrewrite", response });

test("a batch searches no table that is older than its transaction", () => {
  const store = new Store();
  const later = store.prewrite(kv.Op.Put, LATE).onePcCommitTs + 1n;
  const { tables } = store.nodes[0]!;
  const ceiling = tables.ceiling.bind(tables);
  let searches = 0;
  tables.ceiling = (table, key) => ((searches += 1), ceiling(table, key));
  assert.ok(store.prewrite(kv.Op.Insert, later).errors[0]?.alreadyExist);
  assert.ok(searches > 0);
  searches = 0;
  assert.is(saidTo(store.prewrite(kv.Op.Del, later, { tryOnePc: false })), "done");
  assert.is(searches, 0);
});

test("a batch finds newer commits, its own commit, and locks in tables", () => {
  const store = new Store();
  const { onePcCommitTs } = store.prewrite(kv.Op.Put, LATE);
  assert.ok(onePcCommitTs > LATE);
  assert.is(saidTo(store.prewrite(kv.Op.Del, LATE - 1n)), `conflict with ${LATE}`);
  assert.is(store.prewrite(kv.Op.Put, LATE).onePcCommitTs, onePcCommitTs);
  const later = onePcCommitTs + 1n;
  assert.is(saidTo(store.prewrite(kv.Op.Del, later, { tryOnePc: false })), "done");
  assert.is(saidTo(store.prewrite(kv.Op.Del, later + 1n)), `locked by ${later}`);
});

test("a batch finds its own rollback in a table", () => {
  const store = new Store();
  const fields = { context: store.context(), keys: KEYS, startVersion: LATE };
  store.send({ method: "KvBatchRollback", request: kv.BatchRollbackRequest.make(fields) });
  store.flush();
  assert.is(saidTo(store.prewrite(kv.Op.Del, LATE)), `conflict with ${LATE}`);
});

test.run();
