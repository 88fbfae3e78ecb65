import * as fc from "fast-check";
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { descendingSuffix, encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { borderAt, bordersFor, isDecodable } from "../../../engine/region/borders.ts";
import { replicas } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { testConfig } from "../../rig/store/harness.ts";
import { MergeCluster } from "../../rig/store/merge-cluster.ts";

const test = suite("decodable borders");

const anyKey = fc
  .array(fc.constantFrom("\0", "\x01", "a", "\xf7", "\xf8", "\xfe", "\xff"), {
    minLength: 1,
    maxLength: 22,
    size: "max",
  })
  .map((letters) => letters.join("") as Key);

test("the outer borders of a split at any key are decodable, and a second split adds none", async () => {
  await fc.assert(
    fc.property(anyKey, (key) => {
      const borders = bordersFor(key);
      assert.ok(isDecodable(borders[0]!) && isDecodable(borders.at(-1)!));
      assert.ok(borders.every((border, i) => i === 0 || borders[i - 1]! < border));
      const again = borders.filter((border) => border !== "").flatMap(bordersFor);
      assert.ok(again.every((border) => borders.includes(border)));
    }),
    { numRuns: 3000 },
  );
});

test("no border separates the versions of a key", async () => {
  await fc.assert(
    fc.property(anyKey, (key) => {
      const encoded = encodeMemcomparable(key);
      assert.equal(bordersFor(encoded), [encoded]);
      const borders = bordersFor((encoded + descendingSuffix(7n)) as Key);
      assert.ok(borders.every((border) => border > encoded + descendingSuffix(0n)));
    }),
  );
});

test("no prefix of a transaction's stored key becomes a raw border", async () => {
  await fc.assert(
    fc.property(anyKey, (key) => {
      const stored = encodeMemcomparable(key) + descendingSuffix(7n);
      for (let length = 1; length <= stored.length; length++)
        assert.ok(isDecodable(borderAt(stored.slice(0, length) as Key)));
    }),
  );
});

/** Splits at the raw key "m" on request, and by size among 150 raw keys with this prefix. */
function filled(prefix: string): MergeCluster {
  const split = { ...testConfig(1).split, bytes: { max: 6000, target: 4000 }, rawBorders: false };
  const { storage } = testConfig(1);
  const lsm = { ...storage.lsm, table: { ...storage.lsm.table, blockBytes: 256 } };
  const cluster = new MergeCluster({ split, storage: { ...storage, lsm } });
  for (let i = 100; i < 250; i++) cluster.put(`${prefix}${i}`, "x".repeat(100));
  cluster.run(6000);
  return cluster;
}

const startsOf = ({ nodes }: MergeCluster): readonly Key[] =>
  replicas(nodes[0]!.state!).map(({ region }) => region.startKey);

test("raw data are split at decodable borders by size, and exactly at a requested key", () => {
  const starts = startsOf(filled("m/000"));
  assert.ok(starts.length >= 4);
  assert.equal(
    starts.filter((start) => !isDecodable(start)),
    ["m"],
  );
});

test("raw keys with a long common prefix are split, and keys around them stay decodable", () => {
  const cluster = filled("session/");
  assert.ok(startsOf(cluster).filter((start) => !isDecodable(start)).length >= 2);
  for (const key of ["account/1", "session", "session.zzz", "session/1", "session0", "user/1"]) {
    const { region } = cluster.leaderAt(encodeMemcomparable(key as Key)).replica;
    const chosenByStore = [region.startKey, region.endKey].filter((border) => border !== "m");
    assert.ok(chosenByStore.every(isDecodable), key);
  }
});

test.run();
