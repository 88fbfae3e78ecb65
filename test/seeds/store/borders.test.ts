import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { Region } from "../../../engine/protocol/gen/metapb.ts";
import { splitKeys } from "../../../engine/region/split.ts";
import type { SizeEstimate } from "../../../engine/storage/lsm/size-estimates.ts";
import { chooseSplitKeys } from "../../../engine/store/split/split-keys.ts";
import { suite } from "../../harness.ts";

const test = suite("split keys");

const REGION = Region.make({ id: 1, startKey: "b" as Key, endKey: "y" as Key });
const estimate = (start: string, end: string, bytes: number): SizeEstimate => ({
  cf: "default",
  start: start as Key,
  end: end as Key,
  bytes,
  entries: 1,
});
/** From each letter to the next, `bytes` each. */
const letters = (text: string, bytes: number): SizeEstimate[] =>
  Array.from(text, (letter) =>
    estimate(letter, String.fromCharCode(letter.charCodeAt(0) + 1), bytes),
  );
const borders = (estimates: readonly SizeEstimate[], most: number = 10): string => {
  const starts = splitKeys(
    REGION,
    estimates.map(({ start }) => start),
  );
  return chooseSplitKeys(starts, estimates, ({ bytes }) => bytes, { max: 6, target: 4 }, most).join(
    "",
  );
};

test("parts have their size, and the last one what is left, but not too little", () => {
  assert.is(borders(letters("bcdefg", 1)), "f");
  assert.is(borders(letters("bcdefghi", 1)), "f");
  assert.is(borders(letters("bcdefghij", 1)), "f");
  assert.is(borders(letters("bcdefghijk", 1)), "fj");
  assert.is(borders(letters("bcdef", 1)), "");
});

test("there are no more borders than are wanted", () => {
  assert.is(borders(letters("bcdefghijklmnopqrst", 1), 2), "fj");
});

test("a part ends behind what cannot be divided, not within", () => {
  const large = estimate("d", "p", 20);
  assert.is(borders([...letters("bcdefghijklmnopqrs", 0.1), large]), "");
  assert.is(borders([...letters("bcdefghijklmnopqrs", 1), large]), "fjnp");
  assert.is(borders([large, ...letters("pqr", 1)]), "p");
  assert.is(borders([estimate("b", "", 50)]), "", "its end is not known");
});

test.run();
