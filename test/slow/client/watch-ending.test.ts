/** Ending the iterator of a watch ends the watch, whatever it is waiting for. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import type { Transport } from "../../../client/core/ports.ts";
import { codecs, subspace } from "../../../client/index.ts";
import { failureOf, libraryOf } from "../../../sim/workloads/library.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: ending a watch");

const simulated = new SimulatedCluster("ending a watch", 1);
const inbox = subspace("inbox", { key: ["integer"], value: codecs.text });
const LOST = { ok: false, reason: "lost", code: 14, message: "no answer" } as const;

const anyEnding = fc.record({
  isTyped: fc.boolean(),
  throws: fc.boolean(),
  snapshot: fc.boolean(),
  hasPd: fc.constantFrom(true, true, false),
  reads: fc.constantFrom(0, 1, 2, 3),
  afterMs: fc.constantFrom(0, 1, 3, 50, 1500),
});

test("pending reads are done, calls stop, and garbage collection is no longer held", async () => {
  const property = fc.property(anyEnding, (how) =>
    simulated.run(async (txn, ports) => {
      await txn.get("ready");
      let calls = 0;
      const transport: Transport = {
        tikv: (...call) => ports.transport.tikv(...call),
        feed: (address) => ports.transport.feed!(address),
        pd(...call) {
          calls += 1;
          return how.hasPd ? ports.transport.pd(...call) : Promise.resolve(LOST);
        },
      };
      const client = simulated.clientOf({ ...ports, transport });
      const options = { snapshot: how.snapshot };
      const events = how.isTyped ? inbox.watch(client, options) : client.watch(options);
      const reads = Array.from({ length: how.reads }, () => events.next());
      await ports.clock.sleep(how.afterMs, undefined);
      const error = new Error("the visitor has left");
      if (how.throws) assert.is(await events.throw(error).catch((one: unknown) => one), error);
      else assert.is((await events.return()).done, true);
      for (const read of [...reads.slice(how.snapshot ? 1 : 0), events.next()])
        assert.is((await read).done, true);
      await ports.clock.sleep(100, undefined);
      calls = 0;
      await ports.clock.sleep(1000, undefined);
      assert.is(calls, 0);
      const { placement } = libraryOf(simulated.world, ports).cluster;
      const now = await txn.timestamp();
      assert.is(await placement.advanceTransactions(new Backoff(ports, 1000, undefined), now), now);
    }),
  );
  await fc.assert(property, { numRuns: Number(process.env["RUNS"] ?? 25) });
});

test("the caller's signal still fails a pending read, with its reason as the cause", () =>
  simulated.run(async (txn, ports) => {
    const stop = new AbortController();
    const failure = failureOf(inbox.watch(txn, { signal: stop.signal }).next());
    await ports.clock.sleep(100, undefined);
    stop.abort("enough");
    assert.equal([(await failure)?.reason, (await failure)?.cause], ["cancelled", "enough"]);
  }));

test.run();
