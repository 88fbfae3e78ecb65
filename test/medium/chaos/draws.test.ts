/** Where the seeds of `rutile chaos` put their faults. The faults are counted, but do not act. */
import * as assert from "uvu/assert";
import { drawing, replaying } from "../../../chaos/faults/draws.ts";
import { type Kind, KINDS, type Mix, mixOf } from "../../../chaos/faults/kinds.ts";
import { shapeOf } from "../../../chaos/faults/traffic/sorts.ts";
import { type Client, isSuccess } from "../../../chaos/relay/exchange.ts";
import { suite } from "../../harness.ts";
import { fault, relayOf } from "../../rig/chaos/mock-relay.ts";

const test = suite("chaos/draws");

const SEEDS = 40;
const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
const letters = (i: number): string =>
  String(i * 7919).replaceAll(/\d/g, (digit) => "qrstuvwxyz"[Number(digit)]!);

/** The kinds that a seed draws at the raw writes of these keys. No time passes. */
async function drawnAt(keys: readonly string[], seed: number, mix: Mix, client: Client = "rutile") {
  const draw = drawing(seed, mix);
  const drawn: (Kind | undefined)[] = [];
  const { call } = relayOf((place) => void drawn.push(draw({ ...place, ownMs: 0 })?.kind), client);
  for (const key of keys) await call("RawPut", { key });
  return drawn;
}

/** For each write, the number of seeds in which it meets a fault. */
async function countsOf(keys: readonly string[], kind: Kind): Promise<number[]> {
  const runs: (Kind | undefined)[][] = [];
  for (const seed of range(SEEDS))
    runs.push(await drawnAt(keys, seed, { kinds: [kind], round: 0 }));
  return keys.map((_, i) => runs.filter((run) => run[i] !== undefined).length);
}

test("a key's shape has no numbers, ids or bytes that are no text", () => {
  const keys = [
    "app/order/17",
    "key42",
    "s/9f3ac1",
    "\x02users\x00\x15\x07",
    `u/${crypto.randomUUID()}`,
  ];
  assert.equal(keys.map(shapeOf), ["app/order/#", "key#", "s/#", "?users?", "u/#"]);
});

test("a cheap fault reaches every one of many writes that look alike", async () => {
  const counts = await countsOf(
    range(150).map((i) => `app/row/${i}`),
    "lost-answer",
  );
  assert.ok(Math.min(...counts) >= SEEDS / 8, String(counts));
});

test("a costly fault reaches a late write of a new sort, whatever comes first", async () => {
  const fixtures = [(i: number) => `app/order/${i}`, (i: number) => `app/user/${letters(i)}`];
  for (const keyOf of fixtures) {
    const counts = await countsOf([...range(150).map(keyOf), "app/refund/1"], "hold");
    assert.ok(counts.at(-1)! > SEEDS * 0.7, String(counts));
    const faults = counts.reduce((sum, count) => sum + count) / SEEDS;
    assert.ok(faults < 12, `a run has ${faults} holds`);
  }
});

test("a late transaction is told from a fixture with the same keys by its reads", async () => {
  let held = 0;
  for (const seed of range(SEEDS)) {
    const draw = drawing(seed, { kinds: ["hold"], round: 0 });
    let isHeld = false;
    const { begin } = relayOf((place) => {
      isHeld ||= draw({ ...place, ownMs: 0 }) !== undefined;
      return undefined;
    });
    for (const keys of [...range(100).map((i) => [`k/${i}`]), ["k/1", "k/2"]]) {
      isHeld = false;
      const txn = begin("one-phase");
      for (const key of keys) await txn.get(key);
      await txn.commit(keys[0]!);
    }
    held += Number(isHeld);
  }
  assert.ok(held > SEEDS * 0.8, String(held));
});

test("ten times the requests have less than twice the costly faults", async () => {
  const faultsOf = async (length: number): Promise<number> => {
    let faults = 0;
    for (const seed of range(10)) {
      const keys = range(length).map((i) => `row/${i}`);
      faults += (await drawnAt(keys, seed, { kinds: ["hold"], round: 0 })).filter(Boolean).length;
    }
    return faults;
  };
  assert.ok((await faultsOf(2000)) < 2 * (await faultsOf(200)));
});

test("client-go waits out an outage once in a run, and not in the default seeds", async () => {
  const keys = range(100).map((i) => `row/${i}`);
  const alone = await drawnAt(keys, 1, mixOf(1, ["lost-answer"]), "go");
  assert.equal(alone.filter(Boolean), ["lost-answer"]);
  for (const seed of [3, 13]) {
    const drawn = await drawnAt(keys, seed, mixOf(seed, KINDS), "go");
    assert.equal(new Set(drawn.filter(Boolean)), new Set(["store-error"]));
  }
  const others = await drawnAt(keys, 3, mixOf(3, KINDS), "rust");
  assert.equal(new Set(others.filter(Boolean)), new Set(["lost-answer"]));
});

test("one transaction meets a fault in most seeds, and its retries end", async () => {
  const kinds = ["lost-answer", "lost-request", "cut-off", "busy"] as const;
  const attempts: number[] = [];
  for (let seed = 1; seed <= 200; seed++) {
    const { begin } = relayOf(drawing(seed, { kinds, round: 0 }));
    for (let attempt = 1; attempts.length < seed; attempt++) {
      const txn = begin();
      if (isSuccess(await txn.get("balance")) && isSuccess(await txn.commit("balance")))
        attempts.push(attempt);
    }
  }
  assert.ok(attempts.filter((count) => count > 1).length > 160);
  assert.ok(Math.max(...attempts) <= 5, String(Math.max(...attempts)));
});

test("a saved fault finds its key without the faults before it, or else its count", async () => {
  const run = async (draw: Parameters<typeof relayOf>[0], keyOf: (i: number) => string) => {
    const { begin, acted } = relayOf(draw);
    for (const i of range(100)) while (!isSuccess(await begin("one-phase").commit(keyOf(i % 50))));
    return acted;
  };
  const row = (i: number): string => `row/${i}`;
  const acted = await run(drawing(1, { kinds: ["lost-answer"], round: 0 }), row);
  const { fault: last, request } = acted.at(-1)!;
  assert.ok(last.number > 110 && last.keyNumber === 2, JSON.stringify(last));
  const [alone] = await run(replaying([last]), row);
  assert.is(alone!.request.replace(/^T\d+/, ""), request.replace(/^T\d+/, ""));
  assert.ok(alone!.fault.number > 50);
  const other = fault("lost-request", "prewrite row", { number: 7, key: "row/x", keyNumber: 1 });
  assert.match((await run(replaying([other]), row))[0]!.request, /row\/6$/);
});

test.run();
