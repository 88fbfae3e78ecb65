import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { valuesOf } from "../../../sim/workloads/calls.ts";
import { suite } from "../../harness.ts";
import { MockCluster, rowKey } from "../../rig/client/cost/mock-cluster.ts";

const test = suite("client: scans over many writes");

test("a scan returns the transaction's view, also if its writes exceed a page", async () => {
  const edits = fc.array(fc.constantFrom("keep", "put", "delete", "lock", "add"), {
    minLength: 12,
  });
  const options = fc.record(
    {
      reverse: fc.boolean(),
      limit: fc.integer({ min: 1, max: 900 }),
      pageSize: fc.integer({ min: 1, max: 20 }),
    },
    { requiredKeys: [] },
  );
  const property = fc.property(edits, options, async (rows, scan) => {
    const mock = new MockCluster("transactional", 1);
    const t = await mock.run(new TxnClient(mock.connect()).begin());
    const expected: [string, number | undefined][] = [];
    for (const [row, edit] of rows.entries()) {
      const key = rowKey(row);
      if (edit === "put") await t.put(key, Uint8Array.of(2));
      if (edit === "lock") await t.lockKeys([key]);
      if (edit === "delete") await t.delete(key);
      else expected.push([key, edit === "put" ? 2 : 1]);
      if (edit !== "add") continue;
      for (let i = 100; i < 250; i++) {
        await t.put(`${key}/${i}`, Uint8Array.of(3));
        expected.push([`${key}/${i}`, 3]);
      }
    }
    if (scan.reverse === true) expected.reverse();
    const found = await mock.run(
      valuesOf(t.scan({ ...scan, start: rowKey(0), end: rowKey(rows.length) })),
    );
    assert.equal(
      Array.from(found, ([key, value]) => [key, value[0]]),
      expected.slice(0, scan.limit),
    );
  });
  await fc.assert(property, { numRuns: 50 });
});

test.run();
