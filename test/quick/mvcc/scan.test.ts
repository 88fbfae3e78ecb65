/**
 * Scans of ranges with locks, checked against point reads, and the bounds of their lock cursors.
 */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { EMPTY_KEY, type Key } from "../../../engine/base/bytes.ts";
import { answerRead } from "../../../engine/mvcc/calls.ts";
import { afterVersions, encodeKey } from "../../../engine/mvcc/keys.ts";
import {
  Context,
  GetRequest,
  IsolationLevel,
  ScanRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Bounds, KvView } from "../../../engine/storage/view.ts";
import { suite } from "../../harness.ts";
import { Store } from "../../rig/mvcc/store.ts";
import { LAST_KEY, tell } from "../../rig/mvcc/words.ts";

const test = suite("mvcc scans");

const KEYS = Array.from("abcdefgh");
const READ_TS = 50n;

/** A key's state. Its index in `KEYS` keeps the timestamps distinct. */
const anyKey = fc.record({
  data: fc.constantFrom("none", "put", "remove"),
  lock: fc.constantFrom("none", "put", "delete", "lock", "later"),
  /** What the reader knows of the lock's transaction. */
  known: fc.constantFrom("nothing", "resolved", "committed"),
});

type KeyStory = typeof anyKey extends fc.Arbitrary<infer T> ? T : never;

function contextOf(stories: readonly KeyStory[], isolationLevel: IsolationLevel): Context {
  const lockTs = (wanted: KeyStory["known"]): bigint[] =>
    stories.flatMap(({ known }, i) => (known === wanted ? [BigInt(20 + i)] : []));
  return Context.make({
    isolationLevel,
    resolvedLocks: lockTs("resolved"),
    committedLocks: lockTs("committed"),
  });
}

function storeOf(stories: readonly KeyStory[]): Store {
  const store = new Store();
  for (const [i, { data, lock }] of stories.entries()) {
    const key = KEYS[i];
    if (data !== "none") store.say(`put ${key} old${i} @1..2`);
    if (data === "remove") store.say(`remove ${key} @3..4`);
    const startTs = lock === "later" ? 60 + i : 20 + i;
    const write = lock === "later" ? "put" : lock;
    const value = write === "put" ? `=new${i}` : "";
    if (lock !== "none") store.say(`prewrite @${startTs} primary=x ${write}:${key}${value}`);
  }
  return store;
}

test("a scan agrees with point reads, for any locks and any resolved or committed transactions", async () => {
  await fc.assert(
    fc.property(
      fc.array(anyKey, { minLength: KEYS.length, maxLength: KEYS.length }),
      fc.integer({ min: 1, max: 9 }),
      fc.boolean(),
      fc.constantFrom(IsolationLevel.SI, IsolationLevel.RC),
      (stories, limit, reverse, isolation) => {
        const store = storeOf(stories);
        const context = contextOf(stories, isolation);
        const one = (key: string): string[] => {
          const request = GetRequest.make({ context, key: key as Key, version: READ_TS });
          const { response } = store.read({ method: "KvGet", request });
          assert.ok("notFound" in response && "value" in response);
          if (response.notFound) return [];
          const { value, error } = response;
          return [error === undefined ? `{${tell({ key, value })}}` : `{${tell({ error })}}`];
        };
        const order = reverse ? KEYS.toReversed() : KEYS;
        const expected = order.flatMap(one).slice(0, limit);
        const startKey = reverse ? LAST_KEY : EMPTY_KEY;
        const request = ScanRequest.make({ context, startKey, version: READ_TS, limit, reverse });
        const { response } = store.read({ method: "KvScan", request });
        assert.ok("pairs" in response);
        assert.equal(
          response.pairs.map((pair) => `{${tell(pair)}}`),
          expected,
        );
      },
    ),
    { numRuns: 300 },
  );
});

/** Wraps `view` to record the bounds of its lock cursors. */
function watched(view: KvView, looked: Bounds[]): KvView {
  return {
    get: (cf, key) => view.get(cf, key),
    first: (cf, prefix, rest, settles) => view.first(cf, prefix, rest, settles),
    entries: (cf, bounds) => view.entries(cf, bounds),
    cursor: (cf, bounds) => {
      if (cf === "lock") looked.push(bounds);
      return view.cursor(cf, bounds);
    },
  };
}

test("a scan reads no locks beyond its page, where there may be many tombstones", () => {
  const store = new Store();
  for (const [i, key] of KEYS.entries()) store.say(`put ${key} v @${10 * i + 1}..${10 * i + 2}`);
  for (const [reverse, lower, upper] of [
    [false, EMPTY_KEY, afterVersions(encodeKey("b" as Key))],
    [true, encodeKey("g" as Key), encodeKey(LAST_KEY)],
  ] as const) {
    const looked: Bounds[] = [];
    const startKey = reverse ? LAST_KEY : EMPTY_KEY;
    const request = ScanRequest.make({ startKey, version: 99n, limit: 2, reverse });
    answerRead(watched(store.view(), looked), { method: "KvScan", request }, store.bounds);
    assert.equal(looked, [{ lower, upper }]);
  }
});

test.run();
