/** Values that expire: the timestamp of each read and check decides. */
import * as assert from "uvu/assert";
import { FileSet } from "../../../backup/core/br/file-set.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { expiryProblem } from "../../../engine/mvcc/expiry.ts";
import { ImportRequest, KvPair, Mutation, Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { ScanRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { CODECS } from "../../../server/br/algorithms.ts";
import { suite } from "../../harness.ts";
import { Store } from "../../rig/mvcc/store.ts";
import { parseLine, parseTs, tell } from "../../rig/mvcc/words.ts";

const test = suite("mvcc expiry");

/** `a` has an old value, and a newer one that expires at 50 ms. `b` never expires. */
function storeWith(value: string = "new"): Store {
  const store = new Store();
  for (const put of ["a old @1..2", "b 2 @1..2", `a ${value}~50 @10ms..11ms`])
    assert.is(store.say(`put ${put}`), "ok");
  return store;
}

test("every kind of read sees a value before its expiry, and then neither it nor an older one", () => {
  const store = storeWith();
  const [a, b] = ["{key=a, value=new, expiresAtMs=50}", "{key=b, value=2}"];
  assert.is(store.say("get a @50ms"), "notFound");
  assert.is(store.say("get a @49ms+262143"), "value=new, expiresAtMs=50");
  for (const read of ["mget a b", "scan", "scan rc"]) {
    assert.is(store.say(`${read} @50ms`), `pairs=[${b}]`);
    assert.is(store.say(`${read} @49ms`), `pairs=[${a}, ${b}]`);
  }
  assert.is(store.say("scan reverse @50ms"), `pairs=[${b}]`);
  assert.is(store.say("scan reverse @49ms"), `pairs=[${b}, ${a}]`);
  assert.is(store.say("put a again @60ms..61ms"), "ok");
  assert.is(store.say("get a @9999ms"), "value=again");
});

test("a value that is read from the lock of a committed transaction expires too", () => {
  const store = storeWith();
  assert.is(store.say("prewrite @20ms put:b=3~50"), "ok");
  assert.is(store.say("get b @49ms committed=20ms"), "value=3, expiresAtMs=50");
  assert.is(store.say("get b @50ms committed=20ms"), "notFound");
  assert.is(store.say("scan @50ms committed=20ms"), "ok");
});

test("inserts and assertions take an expired key for absent", () => {
  for (const mutation of ["insert:a=1", "insert:a=1~99", "check:a"]) {
    assert.match(storeWith().say(`prewrite @49ms ${mutation}`), "alreadyExist");
    assert.is(storeWith().say(`prewrite @50ms ${mutation}`), "ok");
  }
  const asserting = (rest: string): string => storeWith().say(`prewrite level=strict ${rest}`);
  assert.is(asserting("@49ms put:a=1:exist"), "ok");
  assert.match(asserting("@50ms put:a=1:exist"), "assertionFailed");
  assert.match(asserting("@49ms put:a=1:absent"), "assertionFailed");
  assert.is(asserting("@50ms put:a=1:absent"), "ok");
  assert.is(asserting("@49ms for=50ms put:a=1:exist"), "ok");
  assert.is(asserting("@49ms for=50ms put:a=1:absent"), "ok");
});

test("a locking read judges by its for-update timestamp, also when it locks again", () => {
  const store = storeWith();
  const gone = "values=[], notFounds=[true]";
  assert.match(store.say("lock a @20ms for=49ms values"), /^values=\[new\].*expiresAtMs=50$/);
  assert.is(store.say("lock a @20ms for=50ms values"), gone);
  assert.is(storeWith().say("lock a @20ms for=50ms values"), gone);
});

test("a scan of changes reports an expiry in its interval as a delete", () => {
  const store = storeWith();
  assert.is(store.say("touch a @20ms..21ms"), "ok");
  const changes = (after: string, version: string): string => {
    const times = { changedAfter: parseTs(after), version: parseTs(version) };
    const request = ScanRequest.make({ limit: 9, withTimestamps: true, ...times });
    return tell(store.read({ method: "KvScan", request }).response);
  };
  const deleted = "pairs=[{key=a, commitTs=50ms, startTs=10ms, isDeleted}]";
  assert.is(changes("30ms", "49ms"), "ok");
  assert.is(changes("30ms", "50ms"), deleted);
  assert.is(changes("5ms", "50ms"), deleted);
  assert.is(changes("50ms", "60ms"), "ok");
});

test("GC removes an expired put last, with its long value", () => {
  const store = storeWith("x*300");
  assert.is(store.say("gc a @50ms limit=1"), "found=2, dropped=2");
  assert.is(store.say("show a"), "info={ok}");
  const early = storeWith("x*300");
  assert.is(early.say("gc a @49ms"), "found=2, dropped=1");
  assert.is(early.say("get a @49ms"), "value=x*300, expiresAtMs=50");
});

test("a flashback keeps the expiry of what it restores", () => {
  const store = storeWith();
  for (const put of ["c 3~50 @10ms..11ms", "a 1 @20ms..21ms", "c 1 @20ms..21ms"])
    assert.is(store.say(`put ${put}`), "ok");
  assert.is(store.say("prepare @30ms version=15ms"), "ok");
  assert.is(store.say("flashback @30ms..31ms version=15ms"), "ok");
  assert.match(store.say("mget a c @49ms"), /new, expiresAtMs=50.*3, expiresAtMs=50/);
  assert.is(store.say("mget a c @50ms"), "ok");
});

test("an import stores the expiry, and a batch that differs only in it is no repetition", () => {
  const store = new Store();
  for (const expiry of [40, 50]) {
    const { mutations } = parseLine(`import put:a=1~${expiry}`);
    const request = ImportRequest.make({ mutations, commitVersion: 5n });
    assert.is(tell(store.evaluate({ method: "KvImport", request }).response), "ok");
    assert.is(store.say("get a @6"), `value=1, expiresAtMs=${expiry}`);
  }
});

test("a store refuses an expiry out of range, or on another operation", () => {
  const problem = (op: Op, expiresAtMs: number): string | undefined => {
    const mutations = [Mutation.make(), Mutation.make({ op, expiresAtMs })];
    return expiryProblem(mutations);
  };
  assert.is(problem(Op.ExpiringPut, 1), undefined);
  assert.is(problem(Op.Put, 0), undefined);
  assert.is(problem(Op.ExpiringPut, 0), "expires_at_ms is 0");
  assert.is(problem(Op.ExpiringPut, 2 ** 46), `expires_at_ms is ${2 ** 46}`);
  assert.is(problem(Op.Put, 1), "Put cannot have expires_at_ms");
});

test("BR refuses a value with an expiry, and names its key", () => {
  const pair = KvPair.make({ key: Key("a"), startTs: 1n, commitTs: 2n, expiresAtMs: 50 });
  assert.throws(() => new FileSet(CODECS).addVersion(pair), /key 61 has an expiry.*rutile backup/);
});

test.run();
