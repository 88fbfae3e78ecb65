/** The checker of serializable transactions, on histories with timestamps. */
import * as assert from "uvu/assert";
import type { Access, Transaction } from "../../rig/histories/history.ts";
import {
  checkSerializable,
  checkValidatedReads,
} from "../../rig/cluster/partitions/serializable.ts";
import { suite } from "../../harness.ts";
import { locked, read, remove, txn, write } from "../../rig/histories/words.ts";

const test = suite("sim/checkers/serializable");

/** A serializable transaction; `commit` 0 for one that writes nothing. */
const at = (start: number, commit: number, ...accesses: Access[]): Transaction => ({
  ...txn(`T${start}`, ...accesses),
  startTs: BigInt(start),
  commitTs: commit === 0 ? undefined : BigInt(commit),
  serializable: true,
});
const weak = (one: Transaction): Transaction => ({ ...one, serializable: false });
const gap = (key: string): Access => ({
  type: "read",
  key,
  seen: [],
  locking: false,
});
const names = (...history: Transaction[]): readonly string[] =>
  [...checkSerializable(history), ...checkValidatedReads(history)].map(({ name }) => name);

const setup = at(1, 2, write("x", 1), write("y", 2));

test("write skew is a cycle, unless one side is weaker", () => {
  const first = at(3, 5, read("x", 1), write("y", 3));
  const second = at(4, 6, read("y", 2), remove("x", 4));
  assert.equal(names(setup, first, second), ["G2-item", "stale read"]);
  assert.equal(names(setup, first, weak(second)), []);
  assert.equal(names(setup, weak(first), second), ["stale read"]);
});

test("two scans that miss each other's inserts are a cycle, also of rows that were deleted", () => {
  const skew = [at(5, 7, gap("x"), write("y", 5)), at(6, 8, gap("y"), write("x", 6))];
  assert.equal(names(...skew), ["G2-item", "stale read"]);
  assert.equal(names(setup, at(3, 4, remove("x", 3), remove("y", 4)), ...skew), [
    "G2-item",
    "stale read",
  ]);
});

test("a transaction that only reads closes a cycle", () => {
  const late = at(3, 8, read("x", 1), write("y", 3));
  const early = at(4, 5, write("x", 4));
  assert.equal(names(setup, late, early), ["stale read"]);
  const reader = at(6, 0, read("x", 4), read("y", 2));
  assert.equal(names(setup, late, early, reader), ["G2-item", "stale read"]);
});

test("a serial history passes, with reads under pessimistic locks and locks of others", () => {
  const pessimistic = {
    ...at(3, 9, read("y", 2), locked("x", 3), write("x", 4)),
    pessimistic: true,
  };
  assert.equal(names(setup, at(4, 5, locked("y", 2), write("x", 3)), pessimistic), []);
});

test.run();
