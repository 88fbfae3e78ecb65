/** The faults of `rutile chaos` against a store that answers every call, without processes. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import type { Fault } from "../../../chaos/faults/choices.ts";
import { replaying } from "../../../chaos/faults/draws.ts";
import {
  ABSORBED,
  GROUPS,
  KINDS,
  mixOf,
  parseFaults,
  sizeFor,
} from "../../../chaos/faults/kinds.ts";
import { keyText } from "../../../chaos/faults/text.ts";
import { BatchStream } from "../../../chaos/relay/batch-stream.ts";
import {
  type Exchange,
  isSuccess,
  LOST,
  type Outcome,
  senderOf,
} from "../../../chaos/relay/exchange.ts";
import { loadSchedule, saveSchedule } from "../../../chaos/schedule.ts";
import { BatchCommandsRequest } from "../../../engine/protocol/gen/tikvpb.ts";
import { TIKV_SERVICE } from "../../../engine/protocol/services.ts";
import { CALL_FAULT_NAMES, FAULT_NAMES } from "../../../sim/frontends/proptest/faults.ts";
import { suite } from "../../harness.ts";
import { fault, relayOf } from "../../rig/chaos/mock-relay.ts";

const test = suite("chaos/faults");

test("groups have the simulator's names, except for the faults that it lacks", () => {
  const known: readonly string[] = [...CALL_FAULT_NAMES, ...FAULT_NAMES];
  assert.equal(
    Object.keys(GROUPS).filter((name) => !known.includes(name)),
    ["rollbacks", "regions"],
  );
});

test("ten consecutive seeds have every selected kind and no other, in a cluster that fits", () => {
  for (const selected of [KINDS, [...GROUPS.crashes, ...GROUPS.pauses], ["move"] as const]) {
    const kinds = Array.from({ length: 10 }, (_, i) => mixOf(17 + i, selected).kinds);
    assert.equal(new Set(kinds.flat()), new Set(selected));
    assert.ok(kinds.every((mix) => mix.length > 0));
  }
  assert.equal(sizeFor([]), { stores: 1, members: 1 });
  assert.equal(sizeFor(["move", "pd-kill"]), { stores: 4, members: 3 });
});

for (const mode of ["two-phase", "async", "one-phase"] as const) {
  const site = mode === "two-phase" ? "commit balance" : "prewrite balance";
  test(`a ${mode} commit is cut off with or without effect, and the retry passes`, async () => {
    for (const [kind, moment, arrivals] of [
      ["lost-answer", "answer", 1],
      ["lost-request", "request", 0],
    ] as const) {
      const { begin, arrived } = relayOf(replaying([fault(kind, site, { moment })]));
      const txn = begin(mode);
      assert.not.ok((await txn.commit("balance")).ok);
      assert.not.ok((await txn.commit("balance")).ok);
      assert.not.ok((await txn.rollback("balance")).ok);
      assert.is(arrived.length, arrivals + Number(mode === "two-phase"));
      assert.ok(isSuccess(await begin(mode).commit("balance")));
    }
  });
}

test("others can remove the pessimistic locks of a transaction that is cut off", async () => {
  const { call } = relayOf(replaying([fault("cut-off", "lock key", { moment: "answer" })]));
  const unlock = () => call("KVPessimisticRollback", { startVersion: 1n, keys: ["key"] });
  const mutations = [{ op: 5, key: "key" }];
  assert.not.ok((await call("KvPessimisticLock", { startVersion: 1n, mutations })).ok);
  assert.not.ok((await unlock()).ok);
  await call("KvCheckTxnStatus", { primaryKey: "primary", lockTs: 1n });
  assert.ok(isSuccess(await unlock()));
});

test("a batched call that is passed on just after the store's stream has ended fails", async () => {
  let endStream = (): void => undefined;
  let forward: Exchange["forward"] | undefined;
  const client = {
    ended: false,
    headers: {},
    connection: { outbox: { unsentBytes: 0 } },
    end: () => undefined,
  };
  const store = {
    stream(_: unknown, { ended }: { ended: (status: Outcome) => void }) {
      endStream = () => ended(LOST);
      return { send: () => undefined };
    },
  };
  const stream = new BatchStream(client as never, store as never, (part) => {
    ({ forward } = part);
    return new Promise(() => undefined);
  });
  const requests = [{ cmd: { case: "get", value: TIKV_SERVICE.methods.KvGet.request.make() } }];
  stream.receive(BatchCommandsRequest.make({ requests: requests as never, requestIds: [1] }));
  endStream();
  assert.is(await Promise.race([forward!(), sleep(0, "no answer")]), LOST);
});

test("an attempt that its client has given up does not hide the answer to the repeat", async () => {
  const { injector } = relayOf(replaying([]));
  const { request, response } = TIKV_SERVICE.methods.KvPrewrite;
  const call = {
    method: "KvPrewrite",
    request: request.make({ startVersion: 1n, tryOnePc: true }),
  } as const;
  const answer: Outcome = { ok: true, response: response.make({ onePcCommitTs: 2n }) };
  const attempt = (isOpen: boolean, outcome: Promise<Outcome>): Promise<Outcome> =>
    injector.intercept({
      call,
      store: 0,
      ...senderOf({}),
      timeoutMs: Infinity,
      isBatched: false,
      isOpen: () => isOpen,
      forward: () => outcome,
      send: () => outcome,
    });
  await Promise.all([attempt(false, sleep(1, answer)), attempt(true, Promise.resolve(answer))]);
  assert.is(injector.traffic.transactions.unanswered().length, 0);
  await attempt(false, Promise.resolve(answer));
  assert.is(injector.traffic.transactions.unanswered().length, 1);
});

test("a late raw write arrives after the next write of its key, and not after its repeat", async () => {
  const { call, arrived, injector } = relayOf(
    replaying([fault("late-write", "write key", { variant: "key" })]),
  );
  const put = (key: string, value: number) => call("RawPut", { key, value: Uint8Array.of(value) });
  assert.not.ok((await put("key", 1)).ok);
  await put("key", 1);
  await put("other", 7);
  await put("key", 2);
  await injector.heal();
  assert.equal(
    arrived.map(({ request }) => (request as { value: Uint8Array }).value[0]),
    [1, 7, 2, 1],
  );
});

test("a late write that the program cannot have seen is reported as that", async () => {
  const late = fault("late-write", "write key", { variant: "key" });
  const { call, acted, injector } = relayOf(replaying([late]));
  await call("RawPut", { key: "key" });
  await injector.heal();
  assert.match(acted[0]!.effect(), "arrived after the program had ended");
});

test("a held prewrite waits for another commit, and the cycle is named write skew", async () => {
  const hold = fault("hold", "prewrite doctor", { variant: "write" });
  const { begin, injector, acted } = relayOf(replaying([hold]));
  const [first, second] = [begin(), begin()];
  await first.scan("doctor/", "doctor0");
  const held = first.commit("doctor/ann");
  await second.get("doctor/ann");
  await second.commit("doctor/bob");
  assert.ok(isSuccess(await held));
  assert.is(acted[0]!.effect(), "it was held until after T2's commit of doctor/bob");
  assert.equal(injector.traffic.transactions.explain(keyText).slice(0, 3), [
    "Possible cause: write skew. T1 and T2 form a cycle, so no serial order explains them:",
    "  T1 read doctor/bob, and did not see that T2 wrote it",
    "  T2 read doctor/ann, and did not see that T1 wrote it",
  ]);
});

test("a transaction is held only once", async () => {
  const brief = { variant: "write", seconds: 0 } as const;
  const holds = ["read key", "prewrite key"].map((site) => fault("hold", site, brief));
  const { begin, acted } = relayOf(replaying(holds));
  const txn = begin();
  await txn.get("key");
  await txn.commit("key");
  assert.is(acted.length, 1);
});

test("transactions that do not overlap form no cycle", async () => {
  const { begin, injector } = relayOf(replaying([]));
  for (const key of ["doctor/ann", "doctor/bob", "doctor/ann"]) {
    const txn = begin();
    await txn.scan("doctor/", "doctor0");
    await txn.commit(key);
  }
  assert.equal(injector.traffic.transactions.explain(keyText), []);
});

test("the relay remembers a bounded number of transactions", async () => {
  const { begin, injector } = relayOf(({ site, number }) =>
    fault("lost-request", site, { number, seconds: 0 }),
  );
  for (let i = 0; i < 5000; i++) await begin("one-phase").commit(`key/${i}`);
  assert.is(injector.traffic.transactions.unanswered().length, 4096);
});

test("a minus leaves kinds out, from left to right", () => {
  const kindsOf = (text: string, earlier?: typeof KINDS) => {
    const selection = parseFaults(text, earlier);
    return selection.ok ? selection.kinds : selection.unknown;
  };
  const others = KINDS.filter((kind) => kind !== "busy");
  assert.equal(kindsOf("all,-busy"), others);
  assert.equal(kindsOf("-busy"), others);
  assert.equal(kindsOf("regions,-regions,split"), ["split"]);
  assert.equal(kindsOf("-hold", ["hold", "split"]), ["split"]);
  assert.equal(new Set(kindsOf("absorbed")), new Set(ABSORBED));
  for (const word of ["", "-", "--busy", "-bussy"]) assert.is(kindsOf(`hold,${word}`), word);
});

test("every fault that release 0.12.0 could save still loads", () => {
  const nodes = [...GROUPS.crashes, ...GROUPS.pauses];
  const saved = {
    "request time": [
      "lost-request",
      "failed-read",
      "partial-batch",
      "hold",
      "rollback",
      "busy",
      "split",
      "merge",
      "move",
      "new-leader",
      "new-pd-leader",
    ],
    "answer time": ["lost-answer", "cut-off", "hold"],
    "request access": ["late-commit", "late-write"],
    "request key": ["late-write", "hold", "lost-lock"],
    "answer key": ["repeated-write", "hold"],
    "request write": ["hold"],
    "answer write": ["hold"],
    "request leader": nodes,
    "answer leader": nodes,
    "request follower": nodes,
    "answer follower": nodes,
    "request all": [...nodes, "blackout"],
    "answer all": [...nodes, "blackout"],
  };
  const faults = Object.entries(saved).flatMap(([words, kinds]) => {
    const [moment, variant] = words.split(" ");
    return kinds.map((kind) => fault(kind as never, "read key", { moment, variant } as never));
  });
  const directory = mkdtempSync(join(tmpdir(), "rutile-schedule-"));
  try {
    const path = join(directory, "schedule.json");
    writeFileSync(
      path,
      JSON.stringify({ format: "rutile chaos 1", stores: 4, members: 3, faults }),
    );
    assert.equal(loadSchedule(path).faults, faults);
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test("a saved schedule loads, and a damaged one is refused", () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-schedule-"));
  const path = join(directory, "schedule.json");
  try {
    const schedule = { stores: 3, members: 1, faults: [fault("busy", "read key")] };
    saveSchedule(path, schedule);
    assert.equal(loadSchedule(path), schedule);
    writeFileSync(path, `\uFEFF${readFileSync(path, "utf8")}`);
    assert.equal(loadSchedule(path), schedule);
    for (const wrong of [
      { kind: "toString" },
      { moment: "answer" },
      { variant: "all" },
      { seconds: -1 },
      { site: 1 },
      { number: 0.5 },
      { key: 1 },
      { keyNumber: "2" },
      { encodesBorder: 1 },
    ]) {
      saveSchedule(path, { ...schedule, faults: [fault("busy", "read", wrong as Partial<Fault>)] });
      assert.throws(
        () => loadSchedule(path),
        new RegExp(`fault 1 is not valid: "${Object.keys(wrong)[0]}" must`),
      );
    }
    saveSchedule(path, { ...schedule, stores: 1000 });
    assert.throws(() => loadSchedule(path), /stores must be/);
    for (const text of ["", "null", "{}"]) {
      writeFileSync(path, text);
      assert.throws(() => loadSchedule(path), /cannot read/);
    }
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test.run();
