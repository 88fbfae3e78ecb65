/**
 * Edge cases of the programs that would spoil an index or a rule unnoticed: a changed function, a
 * writer that knows no indexes, and a read on the client inside a transaction's function.
 */
import { type Key, keyToBytes } from "../../../../engine/base/bytes.ts";
import { LEASE_MS } from "../../../../client/core/collections/definition.ts";
import { getByIndex } from "../../../../client/core/collections/index-reads.ts";
import type { Layout } from "../../../../client/core/collections/layout.ts";
import { migrateCollections } from "../../../../client/core/collections/migration.ts";
import { relyOnNoIndex } from "../../../../client/core/collections/plain-writes.ts";
import { guarded } from "../../../../client/core/txn/internal-options.ts";
import type { Transaction } from "../../../../client/core/txn/transaction.ts";
import { entryPrefix, packed } from "../../../checkers/collections/model.ts";
import { parcelWith } from "../own-collection.ts";
import { encoded, layoutOf, RELEASES } from "../releases.ts";
import type { EdgeCase, Story } from "./edge-case.ts";

const OK = /^ok$/;
const DIFFERS = /^refused: .* other entries/;
/** A sample has the first 256 and the last 64 records, and those of the first 64 entries. */
const RECORDS = 330;
const UNSAMPLED = "r1260";
/** How often a story asks for the result of a comparison in the background, ten times a second. */
const MAX_POLLS = 600;

/** The function changes the code of one record, which no sample has. */
async function changedLayout(e: EdgeCase): Promise<Layout> {
  const ids = Array.from({ length: RECORDS }, (_, i) => `r${1000 + i}`);
  await e.rival.transaction((t) => Promise.all(ids.map((id) => e.write(t, id))));
  const change = (element: string): string =>
    element === UNSAMPLED ? "other" : element.toLowerCase();
  return layoutOf(e.name, RELEASES["two indexes"], undefined, change);
}

/** Whether the first call or the background finds it, the index must refuse in the end. */
async function changedFunction(e: EdgeCase): Promise<void> {
  const changed = await changedLayout(e);
  const lookUp = async (): Promise<void> => {
    for (let poll = 0; poll < MAX_POLLS; poll++) {
      await e.find(changed, "other");
      await e.clock.sleep(100, undefined);
    }
  };
  await e.expectOutcome("a lookup of the changed value", lookUp(), DIFFERS);
  await e.expectOutcome("a migration", migrateCollections(e.txn, [changed]), /`oldStopped`/);
  await migrateCollections(e.txn, [changed], { oldStopped: true });
  e.expectEqual("a lookup after the repair", await e.find(changed, "other"), [UNSAMPLED]);
}

/** A duplicate is written after the plan, so only the build finds it. */
async function failedMigration(e: EdgeCase): Promise<void> {
  const running = e.release("no indexes");
  await e.write(e.rival, "a", {}, running);
  const onPlan = () => e.write(e.rival, "b", { code: "a" }, running);
  await e.expectOutcome(
    "a migration",
    migrateCollections(e.txn, [e.layout], { onPlan }),
    /^exists/,
  );
  await e.expectOutcome("a put of the running release", e.write(e.rival, "c", {}, running), OK);
  const again = migrateCollections(e.txn, [e.layout]);
  await e.expectOutcome("the next migration", again, /^exists: the migration has changed nothing/);
}

/** An index is built while the transaction of a writer without indexes is open. */
async function plainWriter(e: EdgeCase): Promise<void> {
  const options = guarded({}, (parts) => relyOnNoIndex(parts, packed(e.name) as Key, {}));
  const put = (t: Transaction, id: string): Promise<void> =>
    t.put(keyToBytes(e.key(id)), encoded(1, parcelWith(id)), options);
  await e.txn.transaction((t) => put(t, "a"));
  const open = await e.txn.begin();
  await put(open, "b");
  await migrateCollections(e.rival, [e.layout]);
  await e.expectOutcome("a commit after the build", open.commit(), /^misuse: .* would bypass/);
  await e.clock.sleep(LEASE_MS, undefined);
  const late = e.txn.transaction((t) => put(t, "c"));
  await e.expectOutcome("a write after the build", late, /^misuse: .* would bypass/);
  e.expectEqual("a check", await e.check(e.layout, "byCode"), [0, 0, 0]);
}

/** A rival takes a code after the function has found it free by a read on the client. */
async function readOnClient(e: EdgeCase): Promise<void> {
  const client = e.clientThatFollowsBodies();
  const index = e.layout.indexes.get("byCode")!;
  const book = (code: string, separate: boolean): Promise<void> =>
    client.transaction(
      async (t) => {
        const entry = (entryPrefix(e.name, "byCode") + packed(code)) as Key;
        await getByIndex(client, index, entry, { separate });
        await e.write(e.rival, code);
        await e.write(t, `booking of ${code}`);
      },
      { attempts: 1, isolation: "serializable" },
    );
  await e.write(e.rival, "a");
  await e.expectOutcome("a booking", book("b", false), /^conflict: .* separate/);
  await e.expectOutcome("a booking after a separate read", book("c", true), OK);
}

export const GUARDS: readonly Story[] = [
  changedFunction,
  failedMigration,
  plainWriter,
  readOnClient,
];
