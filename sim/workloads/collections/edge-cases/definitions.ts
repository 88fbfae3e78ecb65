/** Edge cases of the stored definition: other programs', missing ones, and overtaken changes. */
import { keyToBytes } from "../../../../engine/base/bytes.ts";
import { countEntries } from "../../../../client/core/collections/counts.ts";
import type { Layout } from "../../../../client/core/collections/layout.ts";
import { dropIndex } from "../../../../client/core/collections/drop.ts";
import { buildIndex } from "../../../../client/core/collections/maintenance.ts";
import type { Transaction } from "../../../../client/core/txn/transaction.ts";
import type { TxnClient } from "../../../../client/core/txn/txn-client.ts";
import { LEASE } from "../../../checkers/collections/calls.ts";
import {
  definitionKey,
  entryPrefix,
  type IndexName,
  packed,
} from "../../../checkers/collections/model.ts";
import { parcelWith } from "../own-collection.ts";
import { rangeOf } from "../queries.ts";
import { encoded } from "../releases.ts";
import { countOf, type EdgeCase, readsOf, type Story } from "./edge-case.ts";

const OK = /^ok$/;
const NOT_READY = /^refused: .* is not ready/;
const OVERTAKEN = /^refused: another call/;
/** One more than a batch holds. */
const MANY = 257;

const count = (
  e: EdgeCase,
  from: Transaction | TxnClient,
  name: IndexName,
  layout: Layout = e.layout,
): Promise<number> =>
  countEntries(from, layout.indexes.get(name)!, rangeOf(entryPrefix(e.name, name), undefined));

const declaredAs =
  (fields: object, outcome: RegExp): Story =>
  async (e) => {
    await e.writeAll("a");
    await e.editIndex(e.txn, "byCode", fields);
    await e.expectOutcome("a put", e.write(e.txn, "b"), outcome);
    await e.expectOutcome("a read", e.ids(e.layout, "byCode"), outcome);
    await e.expectOutcome("a build", e.build(e.layout, "byCode"), outcome);
  };

async function otherPrograms(e: EdgeCase): Promise<void> {
  await e.writeAll("a");
  const lacking = e.write(e.txn, "b", {}, e.release("no indexes"));
  await e.expectOutcome("a put without the index", lacking, /^refused: .*this program lacks/);
  await e.editDefinition(e.txn, (old) => ({ ...old, format: 99 }));
  await e.expectOutcome("a put under a later format", e.write(e.txn, "b"), /^refused: .*format 99/);
}

/** Without its definition, an index answers only if one batch shows that it is exact. */
const withoutDefinition =
  (
    name: IndexName,
    prepare: (e: EdgeCase, layout: Layout) => Promise<unknown>,
    outcome: RegExp,
  ): Story =>
  async (e) => {
    const layout = e.release("five indexes");
    for (const id of "ab") await e.write(e.txn, id, {}, layout);
    await prepare(e, layout);
    await e.editDefinition(e.txn, () => undefined);
    await e.expectOutcome("a read without a definition", e.ids(layout, name), outcome);
  };

const manyRecords = (e: EdgeCase): Promise<void> =>
  e.txn.transaction(async (t) => {
    for (let i = 0; i < MANY; i++) {
      const parcel = { ...parcelWith(""), code: i === MANY - 1 ? "last" : undefined };
      await t.put(keyToBytes(e.key(`c${1000 + i}`)), encoded(1, parcel));
    }
  });

async function manyEntries(e: EdgeCase, layout: Layout): Promise<void> {
  const tags = Array.from({ length: MANY }, (_, i) => String(1000 + i));
  await e.write(e.txn, "c", { tags }, layout);
  await e.putPlain("c", { ...parcelWith("c"), tags: tags.slice(0, -1) });
}

/** A rival stores the definition between a first writer's two reads of it. */
async function twoFirstWriters(e: EdgeCase): Promise<void> {
  const key = definitionKey(e.name);
  let reads = 0;
  e.intercept(
    (call) => readsOf([call], key) > 0 && ++reads === 1,
    () => e.write(e.rival, "a"),
  );
  const calls = await e.requestsOf(() => e.write(e.txn, "b"));
  e.expectAtMost("prewrites for a put under a rival's definition", countOf(calls, "KvPrewrite"), 1);
}

/** The connection has a lease when a rival deletes all keys, and begins without indexes. */
const afterDeletion =
  (call: (e: EdgeCase) => Promise<unknown>): Story =>
  async (e) => {
    await e.writeAll("ab");
    await e.ids(e.layout, "byCode");
    await e.rival.deleteRange({ prefix: packed(e.name) });
    await e.write(e.rival, "a", {}, e.release("no indexes"));
    await e.expectOutcome(
      "a call under a deleted definition",
      call(e),
      /^refused: .* is not (ready|built)/,
    );
  };

/** A rival changes the index after the build's last batch. */
const overtakenBuild =
  (fields: object): Story =>
  async (e) => {
    await e.writeAll("a");
    let isDue = false;
    e.intercept(
      () => isDue,
      async () => {
        isDue = false;
        await e.editIndex(e.rival, "byDepot", fields);
      },
    );
    const onProgress = (): void => void (isDue = true);
    const building = buildIndex(e.txn, e.layout.indexes.get("byDepot")!, { onProgress });
    await e.expectOutcome("an overtaken build", building, OVERTAKEN);
  };

/** A rival changes the index when the drop has taken its first step, and waited for the leases. */
const overtakenDrop =
  (change: (e: EdgeCase) => Promise<void>, outcome: RegExp): Story =>
  async (e) => {
    await e.writeAll("a");
    let firstStepTs: bigint | undefined;
    let hasRun = false;
    e.intercept(
      ({ method, request }) => {
        if (method === "KvPrewrite") firstStepTs ??= request.startVersion;
        if (firstStepTs === undefined || hasRun) return false;
        if (method !== "KvGet" || request.key !== definitionKey(e.name)) return false;
        e.expect(request.version - firstStepTs > LEASE, "a drop does not wait for the leases");
        return true;
      },
      () => ((hasRun = true), change(e)),
    );
    await e.expectOutcome("an overtaken drop", dropIndex(e.txn, e.layout, "byDepot"), outcome);
    e.expect(hasRun, "a drop does not read the definition after its first step");
  };

/** A drop was interrupted, so the build must begin anew. */
async function buildAfterDrop(e: EdgeCase): Promise<void> {
  await e.writeAll("ab");
  await e.editIndex(e.txn, "byCode", { state: "dropping" });
  await e.expectOutcome("a read during a drop", e.ids(e.layout, "byCode"), NOT_READY);
  await e.expectOutcome("a build after half a drop", e.build(e.layout, "byCode"), OK);
  e.expectEqual("a scan after that build", await e.ids(e.layout, "byCode"), ["a", "b"]);
  const calls = await e.requestsOf(() => e.build(e.layout, "byCode"));
  e.expectAtMost("prewrites for a build of an exact index", countOf(calls, "KvPrewrite"), 0);
}

async function transactionAcrossBuild(e: EdgeCase): Promise<void> {
  const later = e.release("five indexes");
  await e.writeAll("a");
  const t = await e.txn.begin({ isolation: "read_committed" });
  await e.write(t, "b", { tags: ["cold"] }, later);
  await buildIndex(e.rival, later.indexes.get("byTag")!);
  await e.expectOutcome(
    "a read after unindexed writes",
    count(e, t, "byTag", later),
    /transaction's writes/,
  );
  await e.expectOutcome("the commit of unindexed writes", t.commit(), /^conflict: the indexes/);
}

/** Only a serializable transaction depends on an index that it has read. */
async function transactionsAcrossDrop(e: EdgeCase): Promise<void> {
  await e.writeAll("a");
  const [strict, weak] = [await e.txn.begin(), await e.txn.begin({ isolation: "snapshot" })];
  for (const [i, t] of [strict, weak].entries()) {
    await count(e, t, "byDepot");
    await t.put(`${e.name}${i}`, "total");
  }
  await e.editIndex(e.rival, "byDepot", { state: "dropping" });
  await e.clock.sleep(1200, undefined);
  await e.expectOutcome("a serializable commit", strict.commit(), /^conflict: .*no longer ready/);
  await e.expectOutcome("a commit under snapshot isolation", weak.commit(), OK);
}

export const DEFINITIONS: readonly Story[] = [
  declaredAs({ unique: false }, /^refused: .*declares differently/),
  declaredAs({ minVersion: 2 }, /^refused: .*upgrade this program/),
  otherPrograms,
  withoutDefinition("byCode", () => Promise.resolve(), OK),
  withoutDefinition("byCode", (e) => e.putPlain("c", parcelWith("c")), NOT_READY),
  withoutDefinition(
    "byCode",
    (e) => e.txn.put(keyToBytes(e.key("a")), encoded(2, parcelWith("a"))),
    NOT_READY,
  ),
  withoutDefinition("byCode", manyRecords, NOT_READY),
  withoutDefinition("byTag", manyEntries, NOT_READY),
  twoFirstWriters,
  afterDeletion((e) => e.ids(e.layout, "byCode")),
  afterDeletion((e) => count(e, e.txn, "byCode")),
  afterDeletion((e) => e.write(e.txn, "a")),
  overtakenBuild({ id: "1" }),
  overtakenBuild({ state: "dropping" }),
  overtakenDrop((e) => e.editIndex(e.rival, "byDepot", { id: "1" }), OVERTAKEN),
  overtakenDrop(
    (e) =>
      e.editDefinition(e.rival, (old) => ({
        ...old,
        indexes: old.indexes.filter(({ name }) => name !== "byDepot"),
      })),
    OK,
  ),
  buildAfterDrop,
  transactionAcrossBuild,
  transactionsAcrossDrop,
];
