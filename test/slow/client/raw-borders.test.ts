/** A transactional client crosses the regions that were split at raw keys. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { KvPair, type ScanRequest, ScanResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { bordersFor } from "../../../engine/region/borders.ts";
import { suite } from "../../harness.ts";
import { ScriptedCluster } from "../../rig/client/scripted.ts";

const test = suite("client: raw borders");

test("scans in both directions skip the regions that can hold only raw keys", async () => {
  const [below, first, above] = bordersFor(Key("sessions/1"));
  for (const reverse of [false, true]) {
    const script = new ScriptedCluster([below!, first!, "sessions/2", above!]);
    script.level = LATEST_LEVEL;
    script.script.set("KvScan", () => {
      assert.ok(script.calls.length < 10, "the scan ends");
      return ScanResponse.make();
    });
    const txn = new TxnClient(new Cluster(script.ports, ["pd1:1"], "transactional"));
    assert.ok((await (await txn.snapshot(7n)).scan({ reverse }).next()).done);
    assert.is(script.calls.map((call) => call.at(-1)).join(), reverse ? "5,2,1" : "1,2,5");
  }
});

/** As TiKV: it refuses a bound outside the region, and an empty upper one in reverse is a key. */
function scanOfTikv(script: ScriptedCluster, keys: readonly Key[], request: ScanRequest): object {
  const { startKey, endKey } = script.regions.find(({ id }) => id === request.context!.regionId)!;
  const { reverse, limit } = request;
  const [lower, upper] = reverse
    ? [request.endKey, request.startKey]
    : [request.startKey, request.endKey];
  const isBounded = reverse || upper !== "";
  assert.ok((reverse && lower === "") || encodeMemcomparable(lower) >= startKey, "InvalidReqRange");
  assert.ok(!isBounded || endKey === "" || encodeMemcomparable(upper) <= endKey, "InvalidReqRange");
  const found = keys.filter((key) => {
    const stored = encodeMemcomparable(key);
    const isInRegion = stored >= startKey && (endKey === "" || stored < endKey);
    return isInRegion && key >= lower && (!isBounded || key < upper);
  });
  const page = (reverse ? found.toReversed() : found).slice(0, limit);
  return ScanResponse.make({ pairs: page.map((key) => KvPair.make({ key })) });
}

test("a scan of a TiKV that has split at any raw keys returns the keys of its range", async () => {
  const unit = fc.constantFrom("\0", "a", "b", "\u00ff", "session/");
  const key = fc.string({ unit, minLength: 1, maxLength: 3 }) as fc.Arbitrary<Key>;
  const sorted = (one: fc.Arbitrary<Key>, maxLength: number) =>
    fc.uniqueArray(one, { maxLength }).map((all) => all.sort());
  // The second kind lies just above a user key, so the next user key ends with a zero.
  const border = fc.oneof(
    key,
    key.map((one) => `${encodeMemcomparable(one).slice(0, -1)}\u00fe` as Key),
    key.map(encodeMemcomparable),
  );
  const options = fc.record({ reverse: fc.boolean(), pageSize: fc.integer({ min: 1, max: 4 }) });
  const property = fc.asyncProperty(
    sorted(key, 12),
    sorted(border, 4),
    sorted(key, 2),
    options,
    async (keys, borders, [start = Key(""), end = Key("")], how) => {
      const script = new ScriptedCluster(borders);
      script.script.set("KvScan", ({ request }) =>
        scanOfTikv(script, keys, request as ScanRequest),
      );
      const txn = new TxnClient(new Cluster(script.ports, ["pd1:1"], "transactional"));
      const range = { start: keyToBytes(start), end: keyToBytes(end) };
      const scan = (await txn.snapshot(7n)).scan({ ...range, ...how });
      const expected = keys.filter((one) => one >= start && (end === "" || one < end));
      const found = await Array.fromAsync(scan, (pair) => keyFromBytes(pair.key));
      assert.equal(found, how.reverse ? expected.reverse() : expected);
    },
  );
  await fc.assert(property, { numRuns: 500 });
});

test.run();
