/** What spares work for each row of a load must not change any result. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { EMPTY_KEY, Key } from "../../../../engine/base/bytes.ts";
import { NO_KEYSPACE_SAFE_POINTS } from "../../../../engine/base/keyspace.ts";
import { EVERYWHERE } from "../../../../engine/base/range.ts";
import { Timestamp } from "../../../../engine/base/timestamp.ts";
import { encodeKey, versionKey } from "../../../../engine/mvcc/keys.ts";
import { MAX_KEPT_KEY } from "../../../../engine/storage/lsm/memtable/arena.ts";
import {
  emptyMemtable,
  MANY_ENTRIES,
  MemtableEdit,
} from "../../../../engine/storage/lsm/memtable/memtable.ts";
import { MemtableBytes, MemtableEntries } from "../../../../engine/storage/lsm/reading/source.ts";
import { stackOfMemtable } from "../../../../engine/storage/lsm/memtable/stack.ts";
import { candidatesIn } from "../../../../engine/store/gc/candidates.ts";
import { suite } from "../../../harness.ts";
import {
  anyKey,
  anyOperations,
  anyStack,
  Built,
  numberOf,
  valueOf,
} from "../../../rig/storage/lsm/stacks.ts";

const test = suite("bulk writes");

const anyFamily = fc.constantFrom("default" as const, "lock" as const, "write" as const);

test("a delete that has asked the filters hides its key in all sources", async () => {
  await fc.assert(
    fc.property(anyStack, anyOperations, fc.array(anyKey), (spec, operations, deleted) => {
      const built = new Built("lock", spec);
      const workspace = built.workspace();
      for (const operation of operations) built.perform(workspace, operation);
      const model = new Map(built.model);
      for (const key of deleted) {
        const mayBeOlder = workspace.mayBeOlder(built.tables, "lock", key);
        workspace.perform({ type: "delete", cf: "lock", key }, mayBeOlder);
        model.delete(key);
      }
      for (const key of [...built.model.keys(), ...deleted]) {
        const value = workspace.get("lock", key);
        assert.is(value && numberOf(value), model.get(key));
      }
    }),
    { numRuns: 200 },
  );
});

test("a flush reads from the arena what a cursor reads", async () => {
  const anyLength = fc.constantFrom(0, 9, 30, 9000, MAX_KEPT_KEY + 1);
  await fc.assert(
    fc.property(anyFamily, anyStack, anyOperations, anyLength, (cf, spec, operations, length) => {
      const built = new Built(cf, spec);
      const workspace = built.workspace();
      for (const operation of operations) built.perform(workspace, operation);
      built.perform(workspace, { type: "put", key: Key("b".repeat(length)), value: 1 });
      const memtable = workspace.done();
      const [bytes, cursor] = [new MemtableBytes(memtable, cf), new MemtableEntries(memtable, cf)];
      for (cursor.seek(EMPTY_KEY); cursor.valid; cursor.next()) {
        const { key, entry } = bytes.next()!;
        assert.equal([key, entry], [cursor.key, cursor.entry]);
      }
      assert.is(bytes.next(), undefined);
    }),
    { numRuns: 200 },
  );
});

test("GC leaves out a large memtable only if all its versions are above the safe point", () => {
  const at = (high: number, low: number): Timestamp =>
    Timestamp((BigInt(high) << 32n) + BigInt(low));
  const edit = new MemtableEdit(emptyMemtable(), stackOfMemtable(emptyMemtable()));
  const timestamps = Array.from({ length: MANY_ENTRIES }, (_, i) => at(i === 700 ? 5 : 9, 7));
  for (const [i, timestamp] of timestamps.entries())
    edit.put("write", versionKey(encodeKey(Key(`k${i}`)), timestamp), valueOf(i));
  const memtable = edit.done();
  const frozen = { type: "memtable", memtable, applyStates: [], sequence: 0 } as const;
  const stack = { ...stackOfMemtable(memtable), layers: [frozen] };
  const leftOutAt = (safePoint: Timestamp): readonly unknown[] => {
    const found = candidatesIn(stack, EVERYWHERE, {
      safePoint,
      keyspaces: NO_KEYSPACE_SAFE_POINTS,
    });
    return [found.stack.memtable.entries.write.size, found.stack.layers.length, found.newer];
  };
  assert.equal(leftOutAt(at(4, 2 ** 32 - 1)), [0, 0, true]);
  for (const safePoint of [at(5, 7), at(6, 0), at(10, 0)])
    assert.equal(leftOutAt(safePoint), [MANY_ENTRIES, 1, false]);
});

test.run();
