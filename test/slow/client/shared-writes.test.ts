/** Raw writes that share a request keep their own outcomes, and each takes effect at most once. */
import { setImmediate as turn } from "node:timers/promises";
import * as assert from "uvu/assert";
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import { Ending, whenAborted } from "../../../client/core/calls/signals.ts";
import type { Ports, Transport } from "../../../client/core/ports.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { splitBySize } from "../../../client/core/routing/batches.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { commandOf } from "../../../client/core/transport/batch-commands.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { splitAt, withTikv } from "../../../sim/workloads/calls.ts";
import { LOST } from "../../../sim/workloads/delayed-writes.ts";
import { whileCrowded } from "../../../sim/workloads/shared-writes.ts";
import { suite } from "../../harness.ts";
import { MockCluster, rowKey } from "../../rig/client/cost/mock-cluster.ts";
import { reasonOf, ScriptedCluster } from "../../rig/client/scripted.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: shared raw writes");

const simulated = new SimulatedCluster("shared writes", 1);

/** The store refuses each request with this key, which the client cannot foresee. */
const REFUSED_KEY = "a/refused";

type Send = () => ReturnType<Transport["tikv"]>;

/** Runs `body` with a client whose writes share requests. `first` sends the first of these. */
async function sharing(
  ports: Ports,
  key: string,
  first: (send: Send) => ReturnType<Send>,
  body: (raw: RawClient) => Promise<void>,
): Promise<void> {
  let shared = 0;
  const own = withTikv(ports, (address, call, options) => {
    if (call.method === "RawBatchPut" && call.request.pairs.some((one) => one.key === REFUSED_KEY))
      call = { ...call, request: { ...call.request, cf: "unknown" } };
    const send: Send = () => ports.transport.tikv(address, call, options);
    return call.method === "RawBatchPut" && shared++ === 0 ? first(send) : send();
  });
  const cluster = simulated.rawClusterOf(own);
  const raw = new RawClient(cluster);
  await raw.put(key, "first");
  await whileCrowded(cluster, key, () => body(raw));
  assert.ok(shared > 0);
}

const read = (raw: RawClient, keys: readonly string[]): Promise<(string | undefined)[]> =>
  Promise.all(keys.map((key) => raw.get(key).then((value) => value && keyFromBytes(value))));

test("a refused write fails alone, and the writes of one key keep their order", () =>
  simulated.run((_, ports) =>
    sharing(
      ports,
      "a",
      (send) => send(),
      async (raw) => {
        const long = "a".repeat(9000);
        const writes = [
          raw.put("a1", "v"),
          raw.put(REFUSED_KEY, "v"),
          raw.batchPut([
            ["a2", "v"],
            ["a3", "v"],
          ]),
        ];
        assert.equal(await Promise.all(writes.map(reasonOf)), ["none", "refused", "none"]);
        await Promise.all([
          ...[raw.put(long, "v"), raw.put("a4", "v", { ttlSeconds: 5 })].map(async (write) =>
            assert.is(await reasonOf(write), "refused"),
          ),
          raw.put("a1", "x"),
          raw.delete("a1"),
          raw.put("a1", "y"),
          raw.delete("a2"),
        ]);
        assert.equal(await read(raw, ["a1", "a2", "a3"]), ["y", undefined, "v"]);
      },
    ),
  ));

for (const arrives of [true, false]) {
  test(`a lost request that ${arrives ? "was" : "was not"} applied takes effect once across a split`, () =>
    simulated.run(async (_, ports) => {
      const keys = [`b${arrives}1`, `b${arrives}2`];
      const cluster = simulated.rawClusterOf(ports);
      const lose = async (send: Send): ReturnType<Send> => {
        if (arrives) await send();
        for (const key of keys) await new RawClient(cluster).put(key, "other");
        await splitAt(cluster, keys[1]!, true);
        return LOST;
      };
      await sharing(ports, keys[0]!, lose, async (raw) => {
        await Promise.all(keys.map((key) => raw.put(key, "own")));
        assert.equal(await read(raw, keys), arrives ? ["other", "other"] : ["own", "own"]);
      });
    }));
}

test("a write that has failed does not overwrite its caller's next one", () =>
  simulated.run(async (_, ports) => {
    const { clock } = ports;
    const delay = (send: Send): ReturnType<Send> => clock.sleep(500, undefined).then(send);
    await sharing(ports, "c", delay, async (raw) => {
      const [signal, startMs] = [new Ending(), clock.nowMs()];
      void clock.sleep(50, undefined).then(() => signal.abort());
      const hasty = [raw.put("c1", "old", { timeoutMs: 100 }), raw.put("c2", "old", { signal })];
      const patient = raw.put("c3", "kept");
      assert.equal(await Promise.all(hasty.map(reasonOf)), ["timeout", "cancelled"]);
      assert.ok(clock.nowMs() - startMs < 102);
      await Promise.all([raw.put("c1", "new"), raw.put("c2", "new"), patient]);
      assert.equal(await read(raw, ["c1", "c2", "c3"]), ["new", "new", "kept"]);
    });
  }));

test("a burst takes one round trip, and each put keeps its TTL and column family", async () => {
  const mock = Object.assign(new MockCluster("raw", 1), { roundTripMs: 200 });
  const { ports } = mock.connect();
  const sent: string[] = [];
  const note = ({ method, request }: TikvCall): void => {
    if (method === "RawPut") sent.push(`${request.key} ${request.ttl} ${request.cf}`);
    if (method !== "RawBatchPut") return;
    request.pairs.forEach(({ key }, i) => sent.push(`${key} ${request.ttls[i]} ${request.cf}`));
  };
  const { transport } = withTikv(ports, (address, call, options) => {
    note(call);
    return ports.transport.tikv(address, call, options);
  });
  const raw = new RawClient(mock.connect({ transport }));
  await mock.run(raw.get("a"));
  const puts = Array.from({ length: 5000 }, async (_, i) => {
    const [ttlSeconds, columnFamily] = [i % 7, i % 3 === 0 ? "write" : "default"] as const;
    await raw.put(rowKey(i), "v", { ttlSeconds, columnFamily, timeoutMs: 220 });
    return `${rowKey(i)} ${ttlSeconds} ${columnFamily}`;
  });
  const wanted = await mock.run(Promise.all(puts));
  assert.ok(sent.toSorted((a, b) => (a < b ? -1 : 1)).join() === wanted.join());
});

test("all writes of a large burst travel in the store's stream, in the order of their calls", async () => {
  const mock = Object.assign(new MockCluster("raw", 1), { roundTripMs: 200 });
  const { ports } = mock.connect();
  const streamed: string[] = [];
  const { transport } = withTikv(ports, (address, call, options) => {
    if (call.method === "RawPut") streamed.push(call.request.key);
    if (call.method === "RawBatchPut" && commandOf(call) !== undefined)
      streamed.push(...call.request.pairs.map(({ key }) => key));
    return ports.transport.tikv(address, call, options);
  });
  const raw = new RawClient(mock.connect({ transport }));
  await mock.run(raw.get("a"));
  const keys = Array.from({ length: 5000 }, (_, i) => rowKey(i));
  await mock.run(Promise.all(keys.map((key) => raw.put(key, new Uint8Array(4000)))));
  assert.ok(streamed.join() === keys.join());
});

test("only an item near the smallest limit of an entry has a batch of its own", () => {
  const sizes = [8000, 8 << 20, 8000, 8000, 8000];
  assert.equal(splitBySize(sizes, Number), [[8000], [8 << 20], [8000, 8000, 8000]]);
  assert.is(splitBySize([8000, (1 << 20) - 4096], Number).length, 2);
  assert.is(splitBySize([50, 500_000], Number).length, 1);
});

test("a range deletion is sent after earlier puts and before later ones", async () => {
  // The large values fill all permits of the region.
  for (const [count, bytes] of [
    [400, 1],
    [600, 40_000],
  ] as const) {
    const cluster = new ScriptedCluster();
    const clock: Ports["clock"] = {
      nowMs: () => 0,
      sleep: (ms, signal) => (ms < 100 ? turn() : whenAborted(signal!)),
    };
    const raw = new RawClient(new Cluster({ ...cluster.ports, clock }, ["pd1:1"], "raw"));
    await raw.put("k", "v");
    const value = new Uint8Array(bytes);
    const puts = Array.from({ length: count }, (_, i) => raw.put(`k${i}`, value));
    await Promise.all([...puts, raw.deleteRange("k", "l"), raw.put("kept", "v")]);
    assert.equal([...cluster.data.keys()], ["kept"]);
  }
});

test.run();
