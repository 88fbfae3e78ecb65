/** What a client does with the refusals of an overloaded store. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import type { KeyTranslation, Ports } from "../../../client/core/ports.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import type { ReadOptions } from "../../../client/core/reads/snapshot.ts";
import { StoreRefusals } from "../../../client/core/routing/store-refusals.ts";
import { overloadReason } from "../../../engine/protocol/overload.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { regionErrorReply, serverIsBusy } from "../../../engine/region/errors.ts";
import { withTikv } from "../../../sim/workloads/calls.ts";
import { failureOf } from "../../../sim/workloads/library.ts";
import { whileCrowded } from "../../../sim/workloads/shared-writes.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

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

  test(`a call that may have written is not named as overloaded after "${reason}"`, () =>
    cluster.run(async (writer, ports) => {
      const isLast = ({ request }: TikvCall): boolean =>
        JSON.stringify(request, (_, one) => (typeof one === "bigint" ? 0 : one)).includes('"z"');
      const routing = cluster.rawClusterOf(refusing(ports, [], isLast));
      const raw = new RawClient(routing);
      const keys = ["a", "z"];
      const pairs = keys.map((key) => [key, "v"] as const);
      let prewrites = 0;
      const txn = cluster.clientOf(
        refusing(ports, [], ({ method }) => method === "KvPrewrite" && ++prewrites > 1),
      );
      // These keys lie outside the ranges in which later tests delete raw keys.
      await writer.transaction(async (t) => {
        for (let i = 0; i < 300; i++) await t.put(`g${i}`, "v");
      });
      const calls: ((options: ReadOptions) => Promise<unknown>)[] = [
        (options) => raw.batchPut(pairs, options),
        (options) => whileCrowded(routing, "a", () => raw.batchPut(pairs, options)),
        (options) => raw.batchDelete(keys, options),
        (options) => raw.deleteRange("a", "z", options),
        // In one phase, the store would delete all these keys in one transaction.
        (options) => txn.deleteRange({ prefix: "g", onePC: false, ...options }),
      ];
      for (const call of calls) {
        const { message } = (await failureOf(call(deadline(ports))))!;
        assert.match(message, "store 7 has refused a request of this call");
      }
      assert.match((await failureOf(raw.batchDelete(["z"], deadline(ports))))!.message, NAMED);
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

const put: Write = (raw, options) => raw.put("c", "1", options);
const batchPut: Write = (raw, options) =>
  raw.batchPut(
    [
      ["c", "1"],
      ["d", "1"],
    ],
    options,
  );
const putLater: Write = (raw, options) => raw.put("c", "2", options);
const swap: Write = (raw, options) => raw.compareAndSwap("c", "0", "2", options);

/** Both keys begin as 0. Returns the outcomes of both writes, and then the values of c and d. */
async function race(ports: Ports, refusals: number, first: Write, later: Write): Promise<string> {
  let left = 0;
  const raw = new RawClient(cluster.rawClusterOf(refusing(ports, [], () => left-- > 0)));
  for (const key of ["c", "d"]) await raw.put(key, "0");
  left = refusals;
  const refused = failureOf(first(raw, { signal: new Ending() }));
  await ports.clock.sleep(100, undefined);
  const errors = await Promise.all([refused, failureOf(later(raw, { signal: new Ending() }))]);
  return [...errors.map((error) => error?.reason ?? "ok"), await valuesOf(raw)].join(" ");
}

async function valuesOf(raw: RawClient): Promise<string> {
  const values = [await raw.get("c"), await raw.get("d")];
  return values.map((value) => (value ? String.fromCharCode(...value) : "-")).join("");
}

const ORDERS: readonly (readonly [string, refused: Write, later: Write, expected: string])[] = [
  ["put before a put", put, putLater, "ok ok 20"],
  ["put before a batch delete", put, (raw) => raw.batchDelete(["b", "c"]), "ok ok -0"],
  ["put before a put of another key", put, (raw) => raw.put("d", "2"), "ok ok 12"],
  [
    "put before one in another family",
    put,
    (raw) => raw.delete("c", { columnFamily: "lock" }),
    "ok ok 10",
  ],
  [
    "put before one that names the default family",
    put,
    (raw) => raw.put("c", "2", { columnFamily: "default" }),
    "ok ok 20",
  ],
  ["put before a swap", put, swap, "ok ok 10"],
  ["batch put before a put", batchPut, putLater, "ok ok 21"],
  ["batch put before a range deletion", batchPut, (raw) => raw.deleteRange("c", "d"), "ok ok -1"],
  ["batch delete before a put", (raw, o) => raw.batchDelete(["c", "d"], o), putLater, "ok ok 2-"],
];

for (const [name, refused, later, expected] of ORDERS) {
  test(`a refused raw ${name} keeps its order`, () =>
    cluster.run(async (_, ports) => {
      for (const refusals of [1, 2])
        assert.is(await race(ports, refusals, refused, later), expected);
    }));
}

test("a refused raw put is repeated if the later one fails", () =>
  cluster.run(async (_, ports) => {
    const expiring: Write = (raw) => putLater(raw, { timeoutMs: PAUSE_MS });
    assert.is(await race(ports, 2, put, expiring), "ok timeout 10");
  }));

test("a later deletion with a lost attempt follows a refused put", () =>
  cluster.run(async (_, ports) => {
    let losses = 1;
    const losing = withTikv(ports, async (address, call, options) =>
      call.method === "RawDelete" && losses-- > 0
        ? { ok: false, reason: "lost", code: 14, message: "lost" }
        : ports.transport.tikv(address, call, options),
    );
    assert.is(await race(losing, 1, put, (raw) => raw.delete("c")), "ok ok -0");
  }));

test("raw writes of one key succeed while a store refuses every new signal", () =>
  cluster.run(async (_, ports) => {
    const isNew = ({ request }: TikvCall): boolean => {
      const ageMs = "context" in request ? request.context!.signalAgeMs : 0;
      return ageMs > 0 && ageMs < PAUSE_MS;
    };
    const raw = new RawClient(cluster.rawClusterOf(refusing(ports, [], isNew)));
    await swap(raw, { signal: new Ending(), timeoutMs: 1000 });
    await raw.deleteRange("c", "e", { signal: new Ending(), timeoutMs: 1000 });
    const puts: Promise<unknown>[] = [];
    for (let i = 0; i < 10; i++) {
      puts.push(failureOf(raw.put("c", String(i), { signal: new Ending(), timeoutMs: 5000 })));
      await ports.clock.sleep(900, undefined);
    }
    assert.equal((await Promise.all(puts)).filter(Boolean), []);
    assert.is(await valuesOf(raw), "9-");
  }));

/** Requests then have other keys than the caller, as in a keyspace. */
const PREFIXED: KeyTranslation = {
  add: (key) => Key(`e${key}`),
  strip: (key) => Key(key.slice(1)),
  end: Key("f"),
};

for (const [later, expected] of [
  [putLater, "21"],
  [swap, "11"],
] as const) {
  test(`a refused shared request is repeated before ${later.name}`, () =>
    cluster.run(async (_, ports) => {
      let left = 0;
      const sent: string[] = [];
      const routing = cluster.rawClusterOf({
        ...refusing(ports, sent, () => left-- > 0),
        keys: PREFIXED,
      });
      const raw = new RawClient(routing);
      for (const key of ["c", "d"]) await raw.put(key, "0");
      await whileCrowded(routing, "c", async () => {
        left = 1;
        const puts = ["c", "d"].map((key) =>
          failureOf(raw.put(key, "1", { signal: new Ending() })),
        );
        await ports.clock.sleep(100, undefined);
        assert.is(sent.at(-1), "RawBatchPut");
        await later(raw, {});
        const reasons = (await Promise.all(puts)).map((error) => error?.reason);
        assert.equal([...reasons, await valuesOf(raw)], [undefined, undefined, expected]);
      });
    }));
}

test("swaps that fail until a refused put is written do not hold it back", () =>
  cluster.run(async (_, ports) => {
    const spin: Write = async (raw) => {
      for (let i = 0; i < 100; i++) if ((await raw.compareAndSwap("c", "1", "2")).swapped) return;
    };
    const slow = withTikv(ports, async (address, call, options) => {
      if (call.method === "RawCompareAndSwap") await ports.clock.sleep(333, undefined);
      return ports.transport.tikv(address, call, options);
    });
    assert.is(await race(slow, 1, put, spin), "ok ok 20");
  }));

for (const [name, refused, isShared, expected] of [
  ["put", put, false, "20"],
  ["batch", batchPut, false, "21"],
  ["shared request", batchPut, true, "21"],
] as const) {
  test(`a refused ${name} keeps its order also after its route has changed`, () =>
    cluster.run(async (_, ports) => {
      let left = 0;
      const routing = cluster.rawClusterOf(refusing(ports, [], () => left-- > 0));
      const raw = new RawClient(routing);
      for (const key of ["c", "d"]) await raw.put(key, "0");
      const run = async (): Promise<void> => {
        left = 1;
        const first = refused(raw, { signal: new Ending() });
        await ports.clock.sleep(100, undefined);
        const later = putLater(raw, {});
        const { route } = await routing.locate(new Backoff(ports, 1000, undefined), Key("c"));
        routing.regions.forget(route);
        await Promise.all([first, later]);
      };
      await (isShared ? whileCrowded(routing, "c", run) : run());
      assert.is(await valuesOf(raw), expected);
    }));
}

test.run();
