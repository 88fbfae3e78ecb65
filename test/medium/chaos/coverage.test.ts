/** The summary of `rutile chaos` claims only what has met a fault, and counts only the program. */
import * as assert from "uvu/assert";
import {
  addCoverage,
  describeCoverage,
  MAX_SORTS,
} from "../../../chaos/faults/traffic/coverage.ts";
import { type Draw, replaying } from "../../../chaos/faults/draws.ts";
import { isSuccess } from "../../../chaos/relay/exchange.ts";
import { Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { suite } from "../../harness.ts";
import { fault, relayOf } from "../../rig/chaos/mock-relay.ts";

const test = suite("chaos/coverage");

const nameOf = (i: number): string =>
  String(i).replaceAll(/\d/g, (digit) => "qrstuvwxyz"[Number(digit)]!);
const names = (length: number): string[] => Array.from({ length }, (_, i) => nameOf(i));
const pairsOf = (keys: readonly string[]) => keys.map((key) => ({ key, value: Uint8Array.of(1) }));

/** Writes each batch of keys. A batch meets a fault if its first key matches. */
async function relayAfter(batches: readonly (readonly string[])[], faulted: RegExp) {
  const draw: Draw = ({ site, target }) =>
    faulted.test(target.request.keys[0]!) ? fault("busy", site) : undefined;
  const relay = relayOf(draw);
  for (const keys of batches) await relay.call("RawBatchPut", { pairs: pairsOf(keys) });
  return {
    ...relay,
    summary: () => describeCoverage(relay.injector.traffic.tallies.coverage).join("\n"),
  };
}

const summaryOf = async (keys: readonly string[], faulted: RegExp): Promise<string> =>
  (
    await relayAfter(
      keys.map((key) => [key]),
      faulted,
    )
  ).summary();

test("the coverage counts calls without their repeats, and names the spared sorts", async () => {
  const lost = fault("lost-answer", "prewrite app", { moment: "answer", number: 2 });
  const hold = fault("hold", "prewrite app", { number: 3, seconds: 0 });
  const { begin, call, injector } = relayOf(
    replaying([lost, hold, fault("busy", "write app")]),
    "go",
  );
  for (const key of ["app/order/1", "app/order/22", "app/stock/3", "app/refund/4"]) {
    const txn = begin("one-phase");
    if (!isSuccess(await txn.commit(key))) await txn.commit(key);
  }
  while (!isSuccess(await call("RawPut", { key: "app/cache" })));
  for (const name of names(26)) await begin().get(`app/user/${name}`);
  const { coverage } = injector.traffic.tallies;
  assert.equal(describeCoverage(addCoverage(coverage, coverage)), [
    "Covered:",
    "  commits: 4 of 8 met a fault, and the program saw 2 of them fail",
    "  writes: 2 of 2 met a fault, and the program saw 0 of them fail",
    "  reads: 0 of 52 met a fault, and the program saw 0 of them fail",
    "27 of 30 sorts of request never met a fault:",
    "  commit of app/refund/#",
    "  read of app/user/*: 26 of its 26 sorts, such as …q",
  ]);
});

test("a raw call whose answer came too late for its client counts once", async () => {
  const { call, state, injector } = relayOf(replaying([]), "go");
  for (const isOpen of [false, true, true]) {
    state.isOpen = isOpen;
    await call("RawPut", { key: "key" });
  }
  assert.is(injector.traffic.tallies.coverage.operations.write.total, 2);
});

test("one of many tables or tests does not cover the others", async () => {
  const tables = await summaryOf(
    names(16).map((name) => `shop/${name}/1`),
    /shop\/[^z]/,
  );
  assert.match(tables, /\n1 of 16 sorts of request never met a fault:\n {2}write of shop\/z\/#$/);
  const keys = names(30).flatMap((name) => [`Test${name}/order/1`, `Test${name}/refund/1`]);
  assert.equal((await summaryOf(keys, /^Testq\/order/)).split("\n").slice(2), [
    "59 of 60 sorts of request never met a fault:",
    "  write of */refund/#: 30 of its 30 sorts, such as …Testq/refund/#",
    "  write of */order/#: 29 of its 30 sorts, such as …Testr/order/#",
  ]);
});

test("a sort is told by its whole key, and by every key of a batch", async () => {
  const prefix = "tenant/".repeat(40);
  const long = await summaryOf(
    ["order/1", "refund/1", "user/1"].map((key) => prefix + key),
    /order/,
  );
  assert.match(
    long,
    /2 of 3 sorts.*\n.*stands for tenant.*\n {2}write of …refund\/#\n {2}write of …user\/#$/,
  );
  const batch = ["row/0", ...Array.from({ length: 99 }, (_, i) => `row/${i + 2}`), "total"];
  assert.match(
    (await relayAfter([["row/1"], batch], /row\/1/)).summary(),
    /1 of 2 sorts.*\n {2}write of total$/,
  );
});

test("every sort is claimed only if none is left out, and the claim lists them", async () => {
  const { call, summary } = await relayAfter([["row/1"], ["row/2"]], /1/);
  assert.match(summary(), /\nEvery sort of request met a fault\..*\n {2}write of row\/#$/);
  await call("RawChecksum", {});
  assert.match(summary(), /1 of 2 sorts.*\n {2}RawChecksum, which gets no faults$/);
  const crowded = await relayAfter([names(MAX_SORTS), ["last"]], /^q$/);
  assert.not.match(crowded.summary(), "Every sort");
  assert.match(crowded.summary(), "Only the first are counted");
});

test("Java's warm-up and probes, and periodic calls, are not the program", async () => {
  const always: Draw = ({ site }) => fault("busy", site);
  const java = relayOf(always, "java");
  const context = { traceContext: Uint8Array.of(1) };
  for (const method of ["RawGet", "RawCompareAndSwap", "RawPut", "RawDelete"] as const)
    assert.ok((await java.call(method, { context })).ok);
  await java.call("RawGet", { key: "start of a region" });
  const go = relayOf(always, "go");
  for (const method of ["GetStoreSafeTS", "KvScanLock"] as const) await go.call(method, {});
  for (const { acted, injector } of [java, go])
    assert.equal([acted, injector.traffic.calls], [[], 0]);
  await java.call("RawGet", { key: "key", context });
  const untraced = relayOf(always, "java");
  for (const key of ["a", "b"]) await untraced.call("RawGet", { key });
  assert.equal([java.acted.length, untraced.acted.length], [1, 2]);
});

test("a fault at the deletion of a range names the range, and waits for any of its keys", async () => {
  const hold = fault("hold", "prewrite row", { variant: "key", seconds: 5 });
  const { call, begin, acted } = relayOf(replaying([hold]), "rutile");
  const deletion = call("KvPrewrite", {
    startVersion: 100n,
    primaryLock: "row/1",
    mutations: [{ op: Op.Del, key: "row/1" }],
    range: { startKey: "row/1", endKey: "row/9\0" },
    tryOnePc: true,
  });
  await begin("one-phase").commit("row/5");
  await deletion;
  assert.is(acted[0]!.request, "T1's prewrite of row/1, which deletes all keys up to row/9");
  assert.match(acted[0]!.effect(), "held until after T2's prewrite of row/5");
});

test("a program that only locks keys has not stopped calling the stores", async () => {
  const { call, injector } = relayOf(replaying([]), "go");
  await call("KvPessimisticLock", { startVersion: 1n, mutations: [{ key: "key" }] });
  assert.ok(injector.traffic.activity.silenceAt(injector.time.elapsedMs).readMs < Infinity);
});

test.run();
