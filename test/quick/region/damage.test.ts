/** Damage across regions, some of which have no replica here. */
import * as assert from "uvu/assert";
import { EMPTY_KEY, Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { ownerless } from "../../../engine/region/damage.ts";
import type { Turn } from "../../../engine/region/turn.ts";
import type { TableDamage } from "../../../engine/storage/table/types.ts";
import { suite } from "../../harness.ts";

const test = suite("region/damage");

/** Regions as "from-to", and the gaps between them within the damage, in the same way. */
function gaps(damage: string, ...regions: readonly string[]): readonly string[] {
  const [start = EMPTY_KEY, end = EMPTY_KEY] = damage.split("-").map(Key);
  const replicas = regions.map((range) => {
    const [startKey, endKey] = range.split("-");
    return { region: { startKey, endKey } };
  });
  const turn = { replicas: { overlapping: () => replicas }, data: { isExposed: () => true } };
  const found = ownerless(turn as unknown as Turn, { start, end } as TableDamage);
  return found.map((gap: KeyRange) => `${gap.start}-${gap.end}`);
}

test("damage between regions belongs to no region", () => {
  assert.equal(gaps("b-y", "a-c", "f-h", "h-k", "m-z"), ["c-f", "k-m"]);
  assert.equal(gaps("b-y", "c-d"), ["b-c", "d-y"]);
  assert.equal(gaps("b-y"), ["b-y"]);
  assert.equal(gaps("-", "-c", "d-"), ["c-d"]);
  assert.equal(gaps("b-", "a-c"), ["c-"]);
  assert.equal(gaps("b-y", "-"), []);
});

test.run();
