import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { hex, Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP, type Timestamp } from "../../../engine/base/timestamp.ts";
import { encodeKey, versionKey } from "../../../engine/mvcc/keys.ts";
import { VersionEntry } from "../../../engine/mvcc/record/version-entry.ts";
import { encodeWrite, rollbackWrite } from "../../../engine/mvcc/record/write.ts";
import { suite } from "../../harness.ts";

const test = suite("mvcc/entries of a version");

const SOURCE = Uint8Array.from({ length: 300 }, (_, i) => 7 * i);
const timestamp = fc
  .tuple(fc.bigInt(0n, MAX_TIMESTAMP), fc.bigInt(0n, 63n))
  .map(([value, shift]) => (value >> shift) as Timestamp);
const version = fc.record({
  key: fc
    .oneof(fc.uint8Array({ maxLength: 17 }), fc.uint8Array({ maxLength: 1100, size: "max" }))
    .map(keyFromBytes),
  size: fc.constantFrom(undefined, 0, 1, 25, 255, 256),
  startTs: fc.oneof(timestamp, fc.constant(MAX_TIMESTAMP)),
  commitTs: timestamp,
  expiresAtMs: fc.constantFrom(0, 1, 2 ** 45),
});

test("an entry that is reused has the bytes of the codecs of keys and records", async () => {
  await fc.assert(
    fc.property(fc.constantFrom("", "z"), fc.array(version), (prefix, versions) => {
      const entry = new VersionEntry(Key(prefix));
      const holds = (key: Key, at: Timestamp, value: Uint8Array): void => {
        assert.is(hex(entry.key), hex(Key(prefix + versionKey(encodeKey(key), at))));
        assert.is(hex(entry.entry as Uint8Array), hex(value));
      };
      for (const { key, size, startTs, commitTs, expiresAtMs } of versions) {
        const value = SOURCE.subarray(3, 3 + (size ?? 0));
        const isDelete = size === undefined;
        entry.setUserKey(key);
        entry.asRecord(
          startTs,
          commitTs,
          isDelete ? undefined : SOURCE,
          3,
          3 + value.length,
          expiresAtMs,
        );
        const shortValue = isDelete || size > 255 ? undefined : value;
        const type = isDelete ? "delete" : "put";
        holds(
          key,
          commitTs,
          encodeWrite({ ...rollbackWrite(startTs, false), type, shortValue, expiresAtMs }),
        );
        entry.asLongValue(startTs, value);
        holds(key, startTs, value);
      }
    }),
  );
});

test.run();
