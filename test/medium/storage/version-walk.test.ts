/**
 * The walk over versions, in slices of any size, checked against point reads: through scans, counts
 * and the coprocessor's scanner.
 */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, EMPTY_KEY, type Key } from "../../../engine/base/bytes.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { RequestFailure } from "../../../engine/coprocessor/failure.ts";
import { Scanner } from "../../../engine/coprocessor/scan/scanner.ts";
import { scanData } from "../../../engine/mvcc/command/scan.ts";
import { encodeKey, versionKey } from "../../../engine/mvcc/keys.ts";
import { afterChange, NO_EMPTY_RANGES, withEmpty } from "../../../engine/mvcc/read/empty-ranges.ts";
import { readKey } from "../../../engine/mvcc/read/point.ts";
import { MvccReader } from "../../../engine/mvcc/read/reader.ts";
import { hasExpired, snapshotOf } from "../../../engine/mvcc/read/snapshot.ts";
import { deleteOfExpired } from "../../../engine/mvcc/read/versions.ts";
import { keyErrorOf } from "../../../engine/mvcc/refusal.ts";
import { Context, IsolationLevel, KvPair } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { ScanRequest, ScanResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { valueAt } from "../../../engine/protocol/pair-batches.ts";
import { stackView } from "../../../engine/storage/lsm/reading/view.ts";
import { ReadBudget } from "../../../engine/storage/read-budget.ts";
import { mvccSlice } from "../../../engine/store/reads/mvcc-slices.ts";
import { type Position, START } from "../../../engine/store/reads/slice.ts";
import { budgetedView } from "../../../engine/store/reads/snapshot.ts";
import { suite } from "../../harness.ts";
import { anyHistory, at, KEYS, LAST_MS, Layered, lockTsOf } from "../../rig/mvcc/histories.ts";
import { LAST_KEY, tell } from "../../rig/mvcc/words.ts";

const test = suite("the walk over versions");

const { SI, RC, RCCheckTS } = IsolationLevel;
const RUNS = { numRuns: 200 };
/** A slice passes at least one entry, and no history has more. */
const MAX_SLICES = 3000;
const NEWER = "a newer version";

const anyWork = fc.constantFrom(1, 512, 2000, 10_000, 1e9);
const anyLocks = fc.subarray(KEYS.map((_, index): bigint => lockTsOf(index)));
const anyRawKeys = fc.subarray(["", "ab", "b".repeat(17), "dz"] as Key[]);

const anyScan = fc
  .record({
    isolationLevel: fc.constantFrom(SI, SI, RC, RCCheckTS),
    resolvedLocks: anyLocks,
    committedLocks: anyLocks,
    ms: fc.oneof(fc.constant(LAST_MS), fc.nat(LAST_MS)),
    lower: fc.constantFrom(EMPTY_KEY, EMPTY_KEY, ...KEYS.slice(0, 3)),
    upper: fc.constantFrom(EMPTY_KEY, EMPTY_KEY, ...KEYS.slice(-3)),
    limit: fc.constantFrom(1, 3, 100),
    keyOnly: fc.boolean(),
    reverse: fc.boolean(),
  })
  .map(({ isolationLevel, resolvedLocks, committedLocks, ms, lower, upper, ...rest }) =>
    ScanRequest.make({
      ...rest,
      context: Context.make({ isolationLevel, resolvedLocks, committedLocks }),
      version: at(ms),
      startKey: rest.reverse ? upper || LAST_KEY : lower,
      endKey: rest.reverse ? lower : upper,
    }),
  );

const anyVariant: fc.Arbitrary<Partial<ScanRequest>> = fc.oneof(
  fc.constant({}),
  fc.constant({ sampleStep: 2 }),
  fc.nat(LAST_MS).map((ms) => ({ withTimestamps: true, reverse: false, changedAfter: at(ms) })),
  fc.constant({ withTimestamps: true, reverse: false }),
);

const rangeOf = ({ startKey, endKey, reverse }: ScanRequest) =>
  reverse ? { start: endKey, end: startKey } : { start: startKey, end: endKey };

/** What point reads find at one key. */
function pairAt(data: Layered, request: ScanRequest, key: Key): KvPair | typeof NEWER | undefined {
  const { keyOnly, withTimestamps, changedAfter } = request;
  const reader = new MvccReader(data.flat.data.snapshot());
  const snapshot = snapshotOf(request.context, request.version);
  const found = readKey(reader, snapshot, key, { keyOnly, needCommitTs: withTimestamps });
  if (!found.ok) {
    const error = keyErrorOf(found.refusal);
    return error.conflict?.conflictCommitTs ? NEWER : KvPair.make({ error });
  }
  if (!withTimestamps) return found.value && KvPair.make({ ...found.value, key, commitTs: 0n });
  const versions = reader.versions(encodeKey(key));
  const change = versions.changeBetween(Timestamp(changedAfter), snapshot.readTs);
  if (change === undefined || (changedAfter === 0n && found.value === undefined)) return undefined;
  const { commitTs, write } = hasExpired(snapshot, change.write) ? deleteOfExpired(change) : change;
  const { startTs, expiresAtMs, type } = write;
  const value = found.value?.value ?? EMPTY_BYTES;
  return KvPair.make({ key, value, commitTs, startTs, expiresAtMs, isDeleted: type === "delete" });
}

function expected(data: Layered, request: ScanRequest): readonly KvPair[] | typeof NEWER {
  const { start, end } = rangeOf(request);
  const keys = KEYS.filter((key) => key >= start && (end === EMPTY_KEY || key < end));
  const pairs: KvPair[] = [];
  let seen = 0;
  for (const key of request.reverse ? keys.toReversed() : keys) {
    const pair = pairs.length < request.limit ? pairAt(data, request, key) : undefined;
    if (pair === NEWER) return pair;
    if (pair === undefined) continue;
    if (pair.error !== undefined || seen++ % (request.sampleStep || 1) === 0) pairs.push(pair);
  }
  return pairs;
}

const textOf = (pairs: readonly KvPair[] | string): string =>
  typeof pairs === "string" ? pairs : pairs.map(tell).join("\n");

/** Runs the slices of scans, and keeps the empty ranges that they find for the later ones. */
class Slices {
  readonly #data: Layered;
  #empty = NO_EMPTY_RANGES;

  constructor(data: Layered) {
    this.#data = data;
  }

  /** As after a deletion of the range from `key` on. */
  forgetFrom(key: Key): void {
    this.#empty = afterChange(this.#empty, { start: encodeKey(key), end: EMPTY_KEY });
  }

  run(request: ScanRequest, work: number): readonly ScanResponse[] {
    const { stack, tables } = this.#data;
    const times = { nowSeconds: 0, oracleMs: 0 };
    const rest = { locks: undefined, mode: { ttlEnabled: false }, mayCount: true, ...times };
    const snapshot = { stack, bounds: EVERYWHERE, emptyRanges: this.#empty.ranges, ...rest };
    const responses: ScanResponse[] = [];
    for (let position: Position | undefined = START; position !== undefined;) {
      const budget = new ReadBudget(work, "lock");
      const input = {
        snapshot,
        view: budgetedView(snapshot, tables, budget),
        budget,
        at: position,
      };
      const { fragment, next, emptyRanges } = mvccSlice({ method: "KvScan", request }, input);
      for (const range of emptyRanges ?? [])
        this.#empty = withEmpty(this.#empty, range, Timestamp(request.version));
      assert.ok(responses.push(fragment!.response as ScanResponse) < MAX_SLICES, "it advances");
      assert.ok(budget.used < 2 * work + 20_000, `a slice of ${work} has used ${budget.used}`);
      const response = responses.at(-1)!;
      assert.equal(ScanResponse.encode(response), ScanResponse.encode({ ...response }));
      position = next;
    }
    return responses;
  }
}

test("scans agree with point reads, also with the empty ranges of earlier scans", async () => {
  const anyScans = fc.array(fc.tuple(anyScan, anyVariant, anyWork), { minLength: 8 });
  await fc.assert(
    fc.property(anyHistory, anyRawKeys, anyScans, (history, rawKeys, scans) => {
      const data = new Layered(history, rawKeys);
      const slices = new Slices(data);
      for (const [plain, variant, work] of scans) {
        const request = plain.reverse ? plain : { ...plain, ...variant };
        const responses = slices.run(request, work);
        const isRefused = responses.at(-1)!.error?.conflict !== undefined;
        const found = isRefused ? NEWER : responses.flatMap(({ pairs }) => pairs);
        const all = expected(data, request);
        // With RCCheckTS a lock is a conflict too, which fails the whole scan.
        const lock = all === NEWER ? undefined : all.find(({ error }) => error?.conflict);
        if (lock === undefined) assert.is(textOf(found), textOf(all));
        else assert.equal(responses.at(-1)!.error, lock.error);
      }
    }),
    RUNS,
  );
});

test("a reverse scan that has skipped into the versions of a key reads none beyond its range", () => {
  const plain = { distance: undefined, expiresAtMs: undefined, fenceMs: undefined };
  // The table with the delete is outside the range, and the one with what it hides is not.
  const runs = [
    [{ ...plain, type: "delete", source: 1 }, 1],
    [{ ...plain, type: "rollback", source: 2 }, 36],
  ] as const;
  const { stack, tables } = new Layered([{ runs, lock: undefined, lockSource: 0 }], []);
  const request = ScanRequest.make({ startKey: LAST_KEY, limit: 1, version: at(5), reverse: true });
  const rest = { start: EMPTY_KEY, end: versionKey(encodeKey(KEYS[0]!), at(5)) };
  assert.equal(scanData(stackView(stack, tables), request, rest).response, ScanResponse.make());
});

test("an empty range that ends among the versions of a key does not hide its delete", () => {
  const plain = { source: 0, distance: undefined, expiresAtMs: undefined, fenceMs: undefined };
  const runs = [
    [{ ...plain, type: "put" }, 1],
    [{ ...plain, type: "tombstone" }, 9],
    [{ ...plain, type: "delete" }, 1],
  ] as const;
  const slices = new Slices(new Layered([{ runs, lock: undefined, lockSource: 0 }], []));
  const keysAt = (ms: number, work: number): Key[] =>
    slices
      .run(ScanRequest.make({ endKey: LAST_KEY, limit: 9, version: at(ms) }), work)
      .flatMap(({ pairs }) => pairs.map(({ key }) => key));
  // The first scan finds a range among the tombstones, which divides that of the second.
  assert.equal(keysAt(LAST_MS - 1, 1), [KEYS[0]]);
  assert.equal(keysAt(LAST_MS, 2000), []);
  slices.forgetFrom(KEYS[1]!);
  assert.equal(keysAt(LAST_MS, 2000), []);
});

test("counts agree with point reads", async () => {
  const anyCounts = fc.array(fc.tuple(anyScan, anyWork), { minLength: 8 });
  await fc.assert(
    fc.property(anyHistory, anyRawKeys, anyCounts, (history, rawKeys, counts) => {
      const data = new Layered(history, rawKeys);
      const slices = new Slices(data);
      for (const [scan, work] of counts) {
        const { start: startKey, end: endKey } = rangeOf(scan);
        const request = { ...scan, startKey, endKey, reverse: false, countLimit: scan.limit };
        const all = expected(data, request);
        if (all === NEWER) continue;
        const responses = slices.run(request, work);
        const pairs = responses.flatMap((response) => response.pairs);
        const locked = all.find(({ error }) => error !== undefined);
        assert.equal(pairs.find(({ error }) => error !== undefined)?.error, locked?.error);
        if (locked !== undefined) continue;
        const omitted = responses.reduce((sum, response) => sum + response.omitted, 0);
        assert.is(pairs.length + omitted, all.length);
        const ends = (some: readonly KvPair[]) => textOf([...some.slice(0, 1), ...some.slice(-1)]);
        assert.is(ends(pairs), ends(all));
      }
    }),
    RUNS,
  );
});

test("the coprocessor's batches agree with point reads, up to the first refusal", async () => {
  const anyScans = fc.array(fc.tuple(anyScan, anyWork), { minLength: 8 });
  await fc.assert(
    fc.property(anyHistory, anyScans, (history, scans) => {
      const data = new Layered(history, []);
      for (const [scan, work] of scans) {
        const request = { ...scan, limit: KEYS.length, keyOnly: false };
        const all = expected(data, request);
        const source = {
          stack: data.stack,
          tables: data.tables,
          snapshot: snapshotOf(scan.context, scan.version),
        };
        const options = { keyOnly: false, needCommitTs: false, descending: scan.reverse };
        const { start, end } = rangeOf(scan);
        const halves = [
          { start, end: KEYS[4]! },
          { start: KEYS[4]!, end },
        ];
        const scanner = new Scanner(source, halves, options);
        const { pairs } = scanner;
        const found: KvPair[] = [];
        try {
          for (let batches = 0; !scanner.isDone; batches++) {
            assert.ok(batches < MAX_SLICES, "it advances");
            scanner.next(scan.limit, work);
            for (let row = 0; row < pairs.count; row++)
              found.push(KvPair.make({ key: pairs.key(row), value: valueAt(pairs, row) }));
          }
        } catch (error) {
          if (!(error instanceof RequestFailure)) throw error;
          found.push(KvPair.make({ error: keyErrorOf(error.refusal!) }));
        }
        if (all === NEWER) {
          assert.ok(found.at(-1)?.error?.conflict);
          continue;
        }
        const locked = all.findIndex(({ error }) => error !== undefined);
        const wanted = locked < 0 ? all : all.slice(0, locked + 1);
        assert.is(textOf(found), textOf(wanted.map((pair) => ({ ...pair, expiresAtMs: 0 }))));
      }
    }),
    RUNS,
  );
});

test.run();
