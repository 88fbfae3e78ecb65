/** Edge cases of damaged indexes: what a mark or a duplicate refuses, and what still works. */
import { type Key, keyToBytes } from "../../../../engine/base/bytes.ts";
import { buildIndex } from "../../../../client/core/collections/maintenance.ts";
import { type Spoiling, whileMarked } from "../../../../client/core/collections/marks.ts";
import { definitionKey, packed } from "../../../checkers/collections/model.ts";
import { parcelWith } from "../own-collection.ts";
import type { EdgeCase, Story } from "./edge-case.ts";

const OK = /^ok$/;
const MARKED = /^refused: .*restore/;
const BOTH = ["byCode", "byDepot"];

const restoring = (
  e: EdgeCase,
  spoiling: Omit<Spoiling, "prefix">,
  write: () => Promise<unknown>,
): Promise<unknown> =>
  whileMarked(e.txn, [{ prefix: packed(e.name) as Key, ...spoiling }], {}, write);

const definitionOf = (e: EdgeCase): Promise<Uint8Array | undefined> =>
  e.txn.get(keyToBytes(definitionKey(e.name)));

/** Only a new unique value could be a duplicate. */
async function writesUnderMark(e: EdgeCase): Promise<void> {
  await e.writeAll("ab");
  await restoring(e, { during: BOTH, after: BOTH }, () => e.putPlain("c", parcelWith("c")));
  await e.expectOutcome("a put that keeps its value", e.write(e.txn, "a", { depot: "west" }), OK);
  await e.expectOutcome("a deletion under a mark", e.delete(e.layout, "b"), OK);
  await e.expectOutcome("a put of a new value", e.write(e.txn, "d"), MARKED);
}

/** A restore of the whole collection brings its definition, and leaves the marks of `after`. */
const withDefinition =
  (after: readonly string[], known: readonly string[] | undefined, outcome: RegExp): Story =>
  async (e) => {
    await e.writeAll("a");
    const spoiling = { during: known ?? [], after, known, definition: await definitionOf(e) };
    await restoring(e, spoiling, () => Promise.resolve());
    await e.expectOutcome("a scan after a whole restore", e.ids(e.layout, "byCode"), outcome);
  };

/** The restore has not seen the index, so it has not announced a mark. */
async function indexBuiltDuringRestore(e: EdgeCase): Promise<void> {
  const later = e.release("five indexes");
  await e.writeAll("a");
  await restoring(e, { during: [], after: [], known: BOTH }, async () => {
    await e.build(later, "byTag");
    await e.putPlain("b", { ...parcelWith("b"), tags: ["cold"] });
  });
  await e.expectOutcome("a scan of the new index", e.ids(later, "byTag"), MARKED);
}

/** A restore begins and ends while a build runs, which must not clear its mark. */
async function restoreDuringBuild(e: EdgeCase): Promise<void> {
  await e.writeAll("a");
  let isDue = false;
  e.intercept(
    () => isDue,
    async () => {
      isDue = false;
      await e.editIndex(e.rival, "byCode", { spoiled: { 1: "1" } });
    },
  );
  const onProgress = (): void => void (isDue = true);
  const building = buildIndex(e.txn, e.layout.indexes.get("byCode")!, { onProgress });
  await e.expectOutcome("a build beside a restore", building, /^refused: .*during this build/);
  await e.putPlain("b", parcelWith("b"));
  await e.expectOutcome("the next build", e.build(e.layout, "byCode"), OK);
  e.expectEqual("a scan after that build", await e.ids(e.layout, "byCode"), ["a", "b"]);
}

async function otherValuesBesideDuplicate(e: EdgeCase): Promise<void> {
  await e.writeAll("ab");
  await e.putPlain("c", parcelWith("b"));
  await e.expectOutcome("a repair", e.build(e.layout, "byCode"), /^exists/);
  await e.build(e.layout, "byDepot");
  await e.expectOutcome("a put of another value", e.write(e.txn, "d"), OK);
  e.expectEqual("a lookup of that value", await e.find(e.layout, "d"), ["d"]);
}

/** The index answers again once the one wrong record has its old value. */
async function correctedRecord(e: EdgeCase): Promise<void> {
  await e.writeAll("ab");
  await e.putPlain("a", parcelWith("z"));
  for (const read of ["first", "second"])
    await e.expectOutcome(`the ${read} scan`, e.ids(e.layout, "byCode"), /other entries/);
  await e.putPlain("a", parcelWith("a"));
  e.expectEqual("a scan after the correction", await e.ids(e.layout, "byCode"), ["a", "b"]);
}

async function deletionBeforeBuild(e: EdgeCase): Promise<void> {
  await e.write(e.txn, "a", {}, e.release("no indexes"));
  await e.expectOutcome("a put before the build", e.write(e.txn, "b"), /is not built/);
  await e.expectOutcome("a deletion before the build", e.delete(e.layout, "a"), OK);
}

export const DAMAGE: readonly Story[] = [
  writesUnderMark,
  withDefinition([], BOTH, OK),
  withDefinition(BOTH, BOTH, MARKED),
  // A program has created the collection after the restore had found none.
  withDefinition([], undefined, MARKED),
  indexBuiltDuringRestore,
  restoreDuringBuild,
  otherValuesBesideDuplicate,
  correctedRecord,
  deletionBeforeBuild,
];
