/** A commit in one phase of more keys than an asynchronous one may have, and its fallbacks. */
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { SplitRegionRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { backoffOf, withTikv } from "../../../sim/workloads/calls.ts";
import { libraryOf } from "../../../sim/workloads/library.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: large commits in one phase");

const KEYS = 260;
const LOST = { ok: false, reason: "lost", code: 14, message: "no answer" } as const;
const knobs = { mergeIntervalMs: 3_600_000, "store.region.maxEntryBytes": 64 << 10 };
const simulated = new SimulatedCluster("one-phase", 1, knobs);
let runs = 0;

async function split(ports: Ports, key: Key): Promise<void> {
  const { cluster } = libraryOf(simulated.world, ports);
  await cluster.send(backoffOf(cluster), key, { timeoutMs: 1000, repeatable: true }, (context) => ({
    method: "SplitRegion",
    request: SplitRegionRequest.make({ context, splitKeys: [key] }),
  }));
}

for (const [what, how] of [
  ["whose answer is lost", { bytes: 1, fate: "arrives", phases: 1 }],
  ["whose answer is lost before a split", { bytes: 1, fate: "arrives", splits: true, phases: 1 }],
  ["that is delayed beyond a split", { bytes: 1, fate: "delayed", splits: true, phases: 2 }],
  ["that exceeds an entry of the log", { bytes: 300, fate: "answered", phases: 2 }],
  ["that exceeds an entry and is delayed", { bytes: 300, fate: "delayed", phases: 2 }],
] as const) {
  test(`a prewrite ${what} commits once, at the reported timestamp`, () =>
    simulated.run(async (txn, ports) => {
      const prefix = `${++runs}/`;
      const keys = Array.from({ length: KEYS }, (_, i) => `${prefix}${1000 + i}`);
      let delayed: (() => Promise<unknown>) | undefined;
      let [isFirst, phases] = [true, 1];
      const breaking = withTikv(ports, async (address, call, options) => {
        const send = () => ports.transport.tikv(address, call, options);
        if (call.method === "KvCommit" && call.request.keys[0] === keys[0]) phases = 2;
        if (call.method !== "KvPrewrite" || !isFirst) return send();
        isFirst = false;
        assert.ok(call.request.tryOnePc);
        if (how.fate === "answered") return send();
        if (how.fate === "arrives") await send();
        else delayed = send;
        if ("splits" in how) await split(ports, keys[KEYS / 2] as Key);
        return LOST;
      });
      const t = await simulated.clientOf(breaking).begin();
      const events = txn.watch({ prefix, from: t.startTs });
      for (const key of keys) await t.insert(key, new Uint8Array(how.bytes));
      const commitTs = await t.commit();
      assert.is(phases, how.phases);
      await delayed?.();
      await t.settled();
      await txn.put(`${prefix}end`, "");
      const [first, second] = [(await events.next()).value!, (await events.next()).value!];
      await events.return();
      assert.equal([first.commitTs, first.changes.length], [commitTs, KEYS]);
      assert.is(second.changes.length, 1);
    }));
}

test.run();
