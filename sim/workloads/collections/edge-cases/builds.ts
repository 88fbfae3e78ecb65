/** Edge cases of a build's sorted runs and its end, and of the survey of an index. */
import { keyToBytes } from "../../../../engine/base/bytes.ts";
import { LEAD_MS } from "../../../../client/core/collections/build-lead.ts";
import { LEASE_MS } from "../../../../client/core/collections/definition.ts";
import { buildIndex } from "../../../../client/core/collections/maintenance.ts";
import type { BuildProgress } from "../../../../client/core/collections/types.ts";
import { dropIndex } from "../../../../client/core/collections/drop.ts";
import { deleteRecord } from "../../../../client/core/collections/records.ts";
import type { TikvCall } from "../../../../engine/protocol/services.ts";
import { definitionKey, entryPrefix, type IndexName } from "../../../checkers/collections/model.ts";
import { parcelWith } from "../own-collection.ts";
import { countOf, type EdgeCase, readsOf, type Story } from "./edge-case.ts";

const EXACT = [0, 0, 0];

/** `rival` runs once, after a run has read its records, and before it commits their entries. */
const disturbedRun =
  (index: IndexName, rival: (e: EdgeCase) => Promise<unknown>, ids: readonly string[]): Story =>
  async (e) => {
    for (const id of "abc") await e.write(e.txn, id, {}, e.release("no indexes"));
    const isScan = ({ method, request }: TikvCall): boolean =>
      method === "KvScan" && !request.keyOnly && request.startKey < definitionKey(e.name);
    let [hasScanned, hasRun] = [false, false];
    e.intercept(
      (call) => {
        const isDue = hasScanned && !hasRun;
        hasScanned ||= isScan(call);
        return isDue;
      },
      () => ((hasRun = true), rival(e)),
    );
    await dropIndex(e.txn, e.layout, "byCode");
    await e.build(e.layout, index);
    e.expect(hasRun, "a build scans no records");
    e.expectEqual("a check after a disturbed run", await e.check(e.layout, index), EXACT);
    e.expectEqual("a scan after a disturbed run", await e.ids(e.layout, index), ids);
  };

/** As a writer of plain keys does, it changes the definition first. */
async function deletePlainly(e: EdgeCase): Promise<void> {
  await e.editIndex(e.rival, "byDepot", { repaired: "1" });
  await e.rival.delete(keyToBytes(e.key("b")));
}

/** A build that is held up renews its lead there, so the number of these requests has no bound. */
const writesDefinition = (e: EdgeCase, { method, request }: TikvCall): boolean =>
  method === "KvPrewrite" && request.primaryLock === definitionKey(e.name);

async function undisturbedRun(e: EdgeCase): Promise<void> {
  for (const id of "abc") await e.write(e.txn, id, {}, e.release("no indexes"));
  const calls = await e.requestsOf(() => e.build(e.layout, "byCode"));
  const readsEntries = ({ method, request }: TikvCall): boolean =>
    method === "KvBatchGet" &&
    request.keys.some((key) => key.startsWith(entryPrefix(e.name, "byCode")));
  e.expectAtMost("reads of entries for a new index", calls.filter(readsEntries).length, 0);
  e.expectAtMost(
    "prewrites for a new index",
    countOf(
      calls.filter((call) => !writesDefinition(e, call)),
      "KvPrewrite",
    ),
    1,
  );
  e.expectEqual("a check of a new index", await e.check(e.layout, "byCode"), EXACT);
}

async function surveyOfManyEntries(e: EdgeCase): Promise<void> {
  const layout = e.release("five indexes");
  for (const id of "ab") await e.write(e.txn, id, { tags: "stuvw".split("") }, layout);
  const calls = await e.requestsOf(() => e.check(layout, "byTag"));
  e.expectAtMost("fetches of a record for a check", readsOf(calls, e.key("a")), 0);
  await e.putPlain("a", { ...parcelWith("a"), tags: "tuvwx".split("") });
  e.expectEqual("a check of a replaced tag", await e.check(layout, "byTag"), [1, 1, 0]);
  await e.build(layout, "byTag");
  e.expectEqual("a check after its repair", await e.check(layout, "byTag"), EXACT);
}

/** A build ends after the connection has cached its definition, and before a transaction begins. */
const writesAfterBuild =
  (fields: object): Story =>
  async (e) => {
    await e.writeAll("ab");
    await e.editIndex(e.rival, "byCode", { state: "building" });
    await deleteRecord(e.txn, e.layout, e.key("absent"));
    await e.editIndex(e.rival, "byCode", { state: "ready", ...fields });
    const writes = e.txn.transaction(async (t) => {
      await deleteRecord(t, e.layout, e.key("a"));
      await e.write(t, "c");
    });
    await e.expectOutcome("a deletion and a put after a build", writes, /^ok$/);
    e.expectEqual("a scan after those writes", await e.ids(e.layout, "byCode"), ["b", "c"]);
  };

/** The rival begins a build once the first one leads, and must leave the entries to that. */
async function concurrentBuilds(e: EdgeCase): Promise<void> {
  for (const id of "abc") await e.write(e.txn, id, {}, e.release("no indexes"));
  const index = e.layout.indexes.get("byCode")!;
  let rival: Promise<BuildProgress> | undefined;
  e.intercept(
    (call) => rival === undefined && call.method === "KvScan" && !call.request.keyOnly,
    () => {
      rival = buildIndex(e.rival, index);
      // The rival's own wait for the leases ends meanwhile.
      return e.clock.sleep(2 * LEASE_MS, undefined);
    },
  );
  const begunMs = e.clock.nowMs();
  await e.build(e.layout, "byCode");
  const wasQuick = e.clock.nowMs() - begunMs < LEAD_MS;
  const { added } = await rival!;
  e.expect(added === 0 || !wasQuick, `has ${added} entries written by a build that does not lead`);
  e.expectEqual("a check after two builds", await e.check(e.layout, "byCode"), EXACT);
}

export const BUILDS: readonly Story[] = [
  disturbedRun("byDepot", (e) => deleteRecord(e.rival, e.layout, e.key("b")), ["a", "c"]),
  disturbedRun("byDepot", (e) => e.write(e.rival, "a", { depot: "west" }), ["b", "c", "a"]),
  disturbedRun("byCode", (e) => deleteRecord(e.rival, e.layout, e.key("a")), ["b", "c"]),
  disturbedRun("byDepot", deletePlainly, ["a", "c"]),
  undisturbedRun,
  concurrentBuilds,
  surveyOfManyEntries,
  writesAfterBuild({}),
  writesAfterBuild({ id: "1" }),
];
