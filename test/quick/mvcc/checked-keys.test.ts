/**
 * The Rust client lists a key that it has inserted and deleted as a key of its asynchronous commit.
 */
import * as assert from "uvu/assert";
import type { MvccWrite } from "../../../engine/mvcc/calls.ts";
import { recognizeClient } from "../../../engine/protocol/clients.ts";
import { suite } from "../../harness.ts";
import { callOf } from "../../rig/mvcc/requests.ts";
import { Store } from "../../rig/mvcc/store.ts";
import { parseLine, tell } from "../../rig/mvcc/words.ts";

const test = suite("checked keys");

const { traits } = recognizeClient({ "user-agent": "tonic/0.10.2" });
const PREWRITE = "prewrite @10 primary=a put:a=1 check:b";

function fromRust(store: Store, line: string): string {
  return tell(store.evaluate({ ...callOf(parseLine(line)), traits } as MvccWrite).response);
}

test("whoever finishes the transaction finds all locks of an acknowledged commit", () => {
  const store = new Store();
  assert.is(fromRust(store, `${PREWRITE} async=b`), "minCommitTs=11");
  assert.is(fromRust(store, `${PREWRITE} async=b`), "minCommitTs=11");
  assert.match(store.say("secondaries @10 b"), /^locks=.*key=b/);
  assert.is(store.say("commit @10..11 a b"), "commitVersion=11");
  assert.is(store.say("scan a..c @20"), "pairs=[{key=a, value=1}]");
});

test("the checked key may be the primary key", () => {
  const store = new Store();
  fromRust(store, "prewrite @10 primary=a check:a put:b=1 async=b");
  assert.is(store.say("commit @10..11 a b"), "commitVersion=11");
  assert.is(store.say("scan a..c @20"), "pairs=[{key=b, value=1}]");
});

test("the check still refuses a key that exists", () => {
  const store = new Store();
  store.say("put b old @1..2");
  assert.match(fromRust(store, `${PREWRITE} async=b`), "alreadyExist");
  assert.is(store.say("locks @max"), "ok");
});

test("a check in a request without the list is locked, and gives the timestamp of a plain check", () => {
  const [store, plain] = [new Store(), new Store()];
  for (const each of [store, plain]) each.say("max @50");
  const line = "prewrite @10 primary=a check:b async=";
  assert.is(fromRust(store, line), plain.say(line));
  assert.match(store.say("secondaries @10 b"), /^locks=.*key=b/);
});

test("another client, an unlisted key and a two-phase commit get no lock", () => {
  const [other, unlisted, twoPhases] = [new Store(), new Store(), new Store()];
  other.say(`${PREWRITE} async=b`);
  fromRust(unlisted, `${PREWRITE} async=`);
  fromRust(twoPhases, PREWRITE);
  for (const store of [other, unlisted, twoPhases]) {
    assert.match(store.say("locks @max"), "key=a");
    assert.not.match(store.say("locks @max"), "key=b");
  }
});

test.run();
