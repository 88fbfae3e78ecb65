/** `timeoutMs` covers all attempts of a `put` or `delete`, and the removal of its locks. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import type { Ports, Transport } from "../../../client/core/ports.ts";
import { KeyError, PrewriteResponse, WriteConflict } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { reasonOf } from "../../../sim/specification/caller.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: timeouts of writes");

type Trouble = "conflicts" | "silence";

/** Each prewrite has a conflict after 100 ms, or no request for a lock is answered. */
function troubled(ports: Ports, trouble: Trouble): Ports {
  const tikv: Transport["tikv"] = async (address, call, options) => {
    if (trouble === "silence" && call.method.includes("Pessimistic")) {
      await ports.clock.sleep(options.timeoutMs, options.signal);
      return { ok: false, reason: "lost", code: 4, message: "no answer" };
    }
    if (call.method !== "KvPrewrite") return ports.transport.tikv(address, call, options);
    await ports.clock.sleep(Math.min(100, options.timeoutMs), undefined);
    const conflict = WriteConflict.make({ key: call.request.primaryLock });
    const response = PrewriteResponse.make({ errors: [KeyError.make({ conflict })] });
    return { ok: true, reply: { method: "KvPrewrite", response } };
  };
  return { ...ports, transport: { ...ports.transport, tikv } };
}

test("a write ends with timeout when its time is up, whatever it waits for", async () => {
  const cluster = new SimulatedCluster("timeouts", 1);
  await cluster.run((txn) => txn.put("ready", ""));
  let count = 0;
  const drawn = fc.record({
    method: fc.constantFrom("put", "delete", "deleteRange"),
    trouble: fc.constantFrom<Trouble>("conflicts", "silence"),
    pessimistic: fc.boolean(),
    timeoutMs: fc.integer({ min: 200, max: 900 }),
  });
  const property = fc.property(drawn, ({ method, trouble, ...options }) =>
    cluster.run(async (txn, ports) => {
      const [client, key] = [cluster.clientOf(troubled(ports, trouble)), `k${count++}/`];
      await txn.put(key, "v");
      const startMs = ports.clock.nowMs();
      // A range has the time for each step: here a lock and a rollback, of two transactions.
      const [call, parts] =
        method === "deleteRange" && trouble === "silence"
          ? [client.deleteRange({ ...options, pessimistic: true, prefix: key }), 5]
          : [method === "put" ? client.put(key, "w", options) : client.delete(key, options), 1];
      const reason = await call.then(() => "none", reasonOf);
      const ms = ports.clock.nowMs() - startMs;
      assert.is(reason, "timeout");
      assert.ok(ms > options.timeoutMs - 2 && ms < parts * options.timeoutMs + 2, `${ms} ms`);
    }),
  );
  await fc.assert(property, { numRuns: 16 });
});

test.run();
