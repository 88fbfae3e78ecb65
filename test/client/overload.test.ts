/** What a client does with the refusals of an overloaded store. */
import * as assert from "uvu/assert";
import { Ending } from "../../engine/client/calls/signals.ts";
import type { Ports } from "../../engine/client/ports.ts";
import { RawClient } from "../../engine/client/raw/raw-client.ts";
import type { ReadOptions } from "../../engine/client/reads/snapshot.ts";
import { StoreRefusals } from "../../engine/client/routing/store-refusals.ts";
import { overloadReason } from "../../engine/protocol/overload.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import { regionErrorReply, serverIsBusy } from "../../engine/region/errors.ts";
import { withTikv } from "../../sim/workloads/calls.ts";
import { failureOf } from "../../sim/workloads/library.ts";
import { whileCrowded } from "../../sim/workloads/shared-writes.ts";
import { suite } from "../harness.ts";
import { SimulatedCluster } from "./simulated.ts";

const test = suite("client/overload");

const NAMED = "store 7 is overloaded";
const PAUSE_MS = 3000;

/** Notes the method of each request in `sent`, and refuses those that pass `isRefused`. */
const refusing = (ports: Ports, sent: string[], isRefused: (call: TikvCall) => boolean): Ports =>
  withTikv(ports, async (address, call, options) => {
    sent.push(call.method);
    if (!isRefused(call)) return ports.transport.tikv(address, call, options);
    const error = serverIsBusy(overloadReason(7), PAUSE_MS);
    return { ok: true, reply: regionErrorReply(call.method, error) };
  });

const DEADLINES: Readonly<Record<string, (ports: Ports) => ReadOptions>> = {
  timeout: () => ({ timeoutMs: 1000 }),
  cancelled({ clock }) {
    const signal = new Ending();
    void clock.sleep(1000, undefined).then(() => signal.abort());
    return { signal };
  },
};

const cluster = new SimulatedCluster("overload", 1, { mergeIntervalMs: 3_600_000 });
await cluster.split("m");

for (const [reason, deadline] of Object.entries(DEADLINES)) {
  test(`a refused call is sent once, and its error "${reason}" names the store`, () =>
    cluster.run(async (_, ports) => {
      const sent: string[] = [];
      const refused = refusing(ports, sent, () => true);
      const txn = cluster.clientOf(refused);
      const raw = new RawClient(cluster.rawClusterOf(refused));
      const calls: [method: string, (options: ReadOptions) => Promise<unknown>][] = [
        ["KvGet", (options) => txn.get("a", options)],
        ["KvScan", (options) => txn.scan(options).next()],
        ["RawPut", (options) => raw.put("a", "v", options)],
        ["RawCompareAndSwap", (options) => raw.compareAndSwap("a", undefined, "v", options)],
      ];
      for (const [method, call] of calls) {
        const error = await failureOf(call(deadline(ports)));
        assert.equal([error?.reason, ...sent.splice(0)], [reason, method]);
        assert.match(error!.message, NAMED);
      }
      const error = await failureOf(txn.put("a", "v", { ...deadline(ports), pessimistic: true }));
      assert.match(error!.message, NAMED);
    }));

  test(`a refused commit ends with "${reason}", and sends no rollback or heartbeat`, () =>
    cluster.run(async (_, ports) => {
      for (const mode of [{}, { onePC: false }, { onePC: false, asyncCommit: false }]) {
        const sent: string[] = [];
        const txn = cluster.clientOf(refusing(ports, sent, () => true));
        const options = { ...mode, ...deadline(ports), lockTtlMs: 300 };
        const error = await failureOf(txn.put("a", "v", options));
        await ports.clock.sleep(500, undefined);
        assert.equal([error?.reason, ...sent], [reason, "KvPrewrite"]);
        assert.match(error!.message, NAMED);
      }
    }));

  test(`a commit that one region refuses ends with "${reason}", and unlocks the other`, () =>
    cluster.run(async (reader, ports) => {
      const sent: string[] = [];
      const isRefused = ({ method, request }: TikvCall): boolean =>
        method === "KvPrewrite" && request.mutations[0]!.key === "z";
      const transaction = await cluster.clientOf(refusing(ports, sent, isRefused)).begin();
      for (const key of ["a", "z"]) await transaction.put(key, "v");
      assert.is((await failureOf(transaction.commit(deadline(ports))))?.reason, reason);
      assert.equal(await reader.batchGet(["a", "z"], { timeoutMs: 500 }), []);
      await transaction.settled();
      assert.is(sent.filter((method) => method === "KvBatchRollback").length, 1);
    }));
}

test("a commit prewrites at a refusing store first, and elsewhere only if that succeeds", () =>
  cluster.run(async (reader, ports) => {
    const sent: string[] = [];
    let isOverloaded = true;
    const keysSent: string[] = [];
    const txn = cluster.clientOf(
      refusing(ports, sent, ({ method, request }) => {
        if (method === "KvPrewrite") keysSent.push(request.mutations[0]!.key);
        return isOverloaded;
      }),
    );
    // The cluster has one store, so the second region stands for another.
    const original = Object.getOwnPropertyDescriptors(StoreRefusals.prototype);
    StoreRefusals.prototype.atBusiest = (all) => all.slice(-1);
    const commit = async () => {
      const transaction = await txn.begin();
      for (const key of ["e", "y"]) await transaction.put(key, "v");
      const error = await failureOf(transaction.commit({ timeoutMs: 1000 }));
      await transaction.settled();
      return error?.reason;
    };
    try {
      assert.equal(
        [await commit(), ...sent, ...keysSent.splice(0)],
        ["timeout", "KvPrewrite", "y"],
      );
      isOverloaded = false;
      assert.equal([await commit(), ...keysSent], [undefined, "y", "e"]);
      assert.is((await reader.batchGet(["e", "y"])).length, 2);
    } finally {
      Object.defineProperties(StoreRefusals.prototype, original);
    }
  }));

test("the busiest stores are those with most of the recent refusals", () =>
  cluster.run(async (_, { clock }) => {
    const refusals = new StoreRefusals(clock);
    const busiest = (...stores: number[]) => refusals.atBusiest(stores, (store) => store);
    for (const store of [1, 1, 1, 2, 2, 3]) refusals.note(store);
    assert.equal([busiest(1, 2, 3, 4), busiest(3, 4), busiest(4, 5)], [[1, 2], [3], [4, 5]]);
    await clock.sleep(3000, undefined);
    assert.equal(busiest(1, 4), [1, 4]);
  }));

test("a commit is undetermined if the refusal follows a lost attempt", () =>
  cluster.run(async (_, ports) => {
    const refused = refusing(ports, [], ({ method }) => method === "KvPrewrite");
    let attempts = 0;
    const losing = withTikv(ports, async (address, call, options) =>
      attempts++ === 0
        ? { ok: false, reason: "lost", code: 14, message: "lost" }
        : refused.transport.tikv(address, call, options),
    );
    const error = await failureOf(cluster.clientOf(losing).put("b", "v", { timeoutMs: 1000 }));
    assert.is(error?.reason, "undetermined");
  }));

type Write = (raw: RawClient, options: ReadOptions) => Promise<unknown>;

const put: Write = (raw, options) => raw.put("c", "v", options);
const deleteRange: Write = (raw, options) => raw.deleteRange("c", "d", options);
const ORDERS: readonly (readonly [string, refused: Write, later: Write, isRepeated: boolean])[] = [
  ["put behind a put of its key", put, put, false],
  ["put behind a batch delete of its key", put, (raw) => raw.batchDelete(["b", "c"]), false],
  ["put behind a deletion of its range", put, deleteRange, false],
  ["range deletion behind a put in it", deleteRange, put, false],
  ["put behind a put of another key", put, (raw) => raw.put("d", "v"), true],
  ["range deletion behind a put at its end", deleteRange, (raw) => raw.put("d", "v"), true],
];

for (const [name, refused, later, isRepeated] of ORDERS) {
  test(`a client ${isRepeated ? "repeats" : "does not repeat"} a refused raw ${name}`, () =>
    cluster.run(async (_, ports) => {
      const sent: string[] = [];
      const raw = new RawClient(
        cluster.rawClusterOf(refusing(ports, sent, () => sent.length === 1)),
      );
      const first = failureOf(refused(raw, { signal: new Ending() }));
      await ports.clock.sleep(100, undefined);
      await later(raw, {});
      const { length } = sent;
      const error = await first;
      assert.is(sent.length - length, isRepeated ? 1 : 0);
      assert.is(error?.reason, isRepeated ? undefined : "timeout");
      if (!isRepeated) assert.match(error!.message, NAMED);
    }));
}

test("only the overtaken write of a refused shared request fails", () =>
  cluster.run(async (_, ports) => {
    const sent: string[] = [];
    const routing = cluster.rawClusterOf(refusing(ports, sent, () => sent.length === 1));
    const raw = new RawClient(routing);
    await whileCrowded(routing, "c", async () => {
      const puts = ["c", "d"].map((key) => failureOf(raw.put(key, "v", { signal: new Ending() })));
      await ports.clock.sleep(100, undefined);
      assert.equal(sent, ["RawBatchPut"]);
      await raw.put("c", "later");
      const reasons = (await Promise.all(puts)).map((error) => error?.reason);
      assert.equal(reasons, ["timeout", undefined]);
    });
  }));

test.run();
