/** Edge cases of `migrate`: a rival's write during the rewrite, `writeAs`, and drops. */
import { keyFromBytes, keyToBytes } from "../../../../engine/base/bytes.ts";
import { migrateCollections } from "../../../../client/core/collections/migration.ts";
import type { MigrationProgress } from "../../../../client/core/collections/migration-types.ts";
import { deleteRecord } from "../../../../client/core/collections/records.ts";
import { entryPrefix, parseValue } from "../../../checkers/collections/model.ts";
import type { EdgeCase, Story } from "./edge-case.ts";

const OK = /^ok$/;

/** The version and the depot of each record. */
async function storedAs(e: EdgeCase, ids: string): Promise<string[]> {
  const values = await Promise.all(Array.from(ids, (id) => e.rival.get(keyToBytes(e.key(id)))));
  return values.map((bytes) => {
    const stored = bytes && parseValue(keyFromBytes(bytes));
    return stored === undefined ? "none" : `${stored.version} ${stored.parcel.depot}`;
  });
}

/** A rival changes one record and deletes another after the rewrite has read them. */
async function rewriteBesideWriter(e: EdgeCase): Promise<void> {
  const latest = e.release("version 2");
  await e.writeAll("abc");
  let isDue = false;
  e.intercept(
    ({ method }) => isDue && method === "KvPrewrite",
    async () => {
      isDue = false;
      await e.write(e.rival, "a", { depot: "west" }, latest);
      await deleteRecord(e.rival, latest, e.key("b"));
    },
  );
  const onProgress = ({ step, done }: MigrationProgress): void => {
    isDue = step === "rewrite" && done === 0;
  };
  await e.expectOutcome("a migration", migrateCollections(e.txn, [latest], { onProgress }), OK);
  e.expectEqual("the migrated records", await storedAs(e, "abc"), ["2 west", "none", "2 east"]);
  e.expectEqual("a scan of a new index", await e.ids(latest, "byRank"), ["a", "c"]);
}

async function nothingUnderWriteAs(e: EdgeCase): Promise<void> {
  await e.writeAll("a");
  const [plan] = await migrateCollections(e.txn, [e.release("writeAs")]);
  e.expectEqual("the plan", [plan!.oldRecords, plan!.rewrites], [1, false]);
  e.expectEqual("the record", await storedAs(e, "a"), ["1 east"]);
}

async function dropsOnlyOnRequest(e: EdgeCase): Promise<void> {
  const layouts = [e.release("no indexes")];
  const entries = async (): Promise<number> => {
    const prefix = keyToBytes(entryPrefix(e.name, "byDepot"));
    let count = 0;
    for await (const _ of e.rival.scan({ prefix })) count += 1;
    return count;
  };
  await e.writeAll("ab");
  await e.expectOutcome("a migration", migrateCollections(e.txn, layouts), /changed nothing/);
  await migrateCollections(e.txn, layouts, { drop: true, dryRun: true });
  e.expectEqual("the entries before the drop", [await entries()], [2]);
  await e.expectOutcome("a drop", migrateCollections(e.txn, layouts, { drop: true }), OK);
  e.expectEqual("the entries after the drop", [await entries()], [0]);
}

export const MIGRATIONS: readonly Story[] = [
  rewriteBesideWriter,
  nothingUnderWriteAs,
  dropsOnlyOnRequest,
];
