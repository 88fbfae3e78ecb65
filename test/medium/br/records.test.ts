/** The versions that a restore takes from a `write` file and its `default` file. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { versionsOf } from "../../../backup/core/br/records.ts";
import { EMPTY_KEY, hex, inRange, Key } from "../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP, Timestamp } from "../../../engine/base/timestamp.ts";
import { encodeBound, encodeKey, versionKey } from "../../../engine/mvcc/keys.ts";
import { encodeWrite, rollbackWrite, type Write } from "../../../engine/mvcc/record/write.ts";
import {
  DownloadRequest,
  DownloadRequestType,
  type Pair,
  Pair_OP,
  RewriteRule,
} from "../../../engine/protocol/gen/import_sstpb.ts";
import { Region } from "../../../engine/protocol/gen/metapb.ts";
import { suite } from "../../harness.ts";
import { opened, type SstEntry, written } from "../../rig/br/rocksdb.ts";

const test = suite("br/records");

const BATCH_BYTES = 400;
const [OLD, NEW] = [Key("t1234567_r"), Key("t7654321_r")];

const entryOf = (key: string, timestamp: bigint, value: Uint8Array): SstEntry => ({
  key: Key(`z${versionKey(encodeKey(Key(key)), Timestamp(timestamp))}`),
  value,
});
const recordOf = (startTs: bigint, fields: Partial<Write> = {}): Uint8Array =>
  encodeWrite({ ...rollbackWrite(Timestamp(startTs), false), type: "put", ...fields });

async function batchesOf(
  writes: readonly SstEntry[],
  values: readonly SstEntry[],
  download = DownloadRequest.make(),
  region = Region.make(),
): Promise<Pair[][]> {
  const longValues = values.length > 0 ? await opened(written(values, 700)) : undefined;
  return Array.fromAsync(
    versionsOf(download, region, await opened(written(writes, 150)), longValues, BATCH_BYTES),
  );
}

const text = fc.string({ unit: fc.constantFrom("\0", "a", "\xff"), maxLength: 40, size: "max" });
const version = fc.record({
  prefix: fc.constantFrom("t0", OLD, OLD, OLD, "t9"),
  rest: text,
  type: fc.constantFrom("put", "put", "put", "delete", "lock", "rollback"),
  size: fc.constantFrom(0, 30, 255, 256),
  startTs: fc.constantFrom(1n, 2n ** 32n - 1n, 2n ** 59n, 2n ** 63n),
  delay: fc.constantFrom(0n, 1n, 2n ** 32n),
  txnSource: fc.constantFrom(0n, 0n, 9n),
});
const bound = fc.option(
  text.map((rest) => Key(NEW + rest)),
  { nil: EMPTY_KEY, freq: 2 },
);
const shown = ({ key, value, op, commitTs }: Pair): string =>
  `${hex(key)} ${hex(value)} ${op} ${commitTs}`;

test("a restore takes the puts and deletes that its rule moves into its region", async () => {
  const versions = fc.uniqueArray(version, {
    selector: ({ prefix, rest }) => prefix + rest,
    minLength: 1,
  });
  await fc.assert(
    fc.asyncProperty(
      versions,
      bound,
      bound,
      fc.boolean(),
      fc.constantFrom(0n, 77n),
      async (given, start, end, isEncoded, newTimestamp) => {
        const writes: SstEntry[] = [];
        const values: SstEntry[] = [];
        const expected: Pair[] = [];
        given.sort((a, b) => (a.prefix + a.rest < b.prefix + b.rest ? -1 : 1));
        for (const [
          i,
          { prefix, rest, type, size, startTs, delay, txnSource },
        ] of given.entries()) {
          const value = new Uint8Array(type === "put" ? size : 0).fill(i);
          const shortValue = type === "put" && size <= 255 ? value : undefined;
          if (value.length > 255) values.push(entryOf(prefix + rest, startTs, value));
          writes.push(
            entryOf(
              prefix + rest,
              startTs + delay,
              recordOf(startTs, { type, shortValue, txnSource }),
            ),
          );
          const key = Key(NEW + rest);
          if (prefix !== OLD || !inRange(key, start, end) || type === "lock" || type === "rollback")
            continue;
          const op = type === "put" ? Pair_OP.Put : Pair_OP.Delete;
          expected.push({ key, value, op, commitTs: newTimestamp || startTs + delay });
        }
        // The first group of an encoded key ends with a marker.
        const inRule = (prefix: Key): Key =>
          isEncoded ? Key(encodeKey(prefix).slice(0, prefix.length + 1)) : prefix;
        const download = DownloadRequest.make({
          requestType: isEncoded ? DownloadRequestType.Legacy : DownloadRequestType.Keyspace,
          rewriteRule: RewriteRule.make({
            oldKeyPrefix: inRule(OLD),
            newKeyPrefix: inRule(NEW),
            newTimestamp,
          }),
        });
        const region = Region.make({ startKey: encodeBound(start), endKey: encodeBound(end) });
        const batches = await batchesOf(writes, values, download, region);
        assert.equal(batches.flat().map(shown), expected.map(shown));
        for (const pairs of batches) {
          const bytes = pairs.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
          assert.ok(pairs.length === 1 || (pairs.length > 1 && bytes <= BATCH_BYTES));
        }
      },
    ),
  );
});

test("a record that cannot be restored is refused with its key", async () => {
  const short = recordOf(5n, { shortValue: Uint8Array.of(1) });
  const long = new Uint8Array(300);
  const [malformed, lacking] = ["the record of key 61 is malformed", "lacks the value of key 61"];
  for (const [writes, values, cause] of [
    [[entryOf("a", 4n, short)], [], malformed],
    [[entryOf("a", MAX_TIMESTAMP, short)], [], malformed],
    [[entryOf("a", 9n, short.subarray(0, -1))], [], malformed],
    [[entryOf("a", 9n, new Uint8Array(0))], [], malformed],
    [[entryOf("a", 9n, recordOf(5n))], [], lacking],
    [[entryOf("a", 9n, recordOf(5n))], [entryOf("a", 6n, long)], lacking],
    [[entryOf("a", 9n, recordOf(5n))], [entryOf("a", 4n, long)], lacking],
    [[entryOf("a", 9n, short), entryOf("a", 8n, short)], [], "several versions of key 61"],
    [[entryOf("a", 9n, recordOf(5n, { expiresAtMs: 1 }))], [], "an expiry on key 61"],
    [[{ key: Key("za"), value: short }], [], "key 61 is not transactional"],
    [[{ key: Key("{"), value: short }], [], "keys that TiKV has not written"],
  ] as const) {
    assert.match(await batchesOf(writes, values).then(() => "restored", String), cause);
  }
});

test.run();
