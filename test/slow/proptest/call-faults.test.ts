import * as assert from "uvu/assert";
import * as fc from "fast-check";
import { connectTxn } from "rutile/client";
import { open } from "rutile/embedded";
import {
  CALL_FAULT_NAMES,
  ClientError,
  Coverage,
  FAULT_NAMES,
  type FaultName,
  simulate,
  simulateEachFault,
  type Simulation,
  SimulationError,
} from "rutile/sim";
import { arbitraryScenario, shrinkFaults } from "rutile/sim/fast-check";
import { suite } from "../../harness.ts";
import { MISTAKES, outcomeOf, reasonOf, text } from "../../rig/proptest/mistakes.ts";
import { failureOf } from "../../rig/proptest/programs.ts";
import { detailsOf } from "../../rig/proptest/run-details.ts";

const test = suite("faults at calls");

const SMALL = { stores: 1, members: 1, settings: "usual" } as const;
const FAILURES = { faults: ["call-failures"] } as const;

const put = ({ txn }: Pick<Simulation, "txn">): Promise<string> => outcomeOf(txn.put("key", "x"));

test("a commit has each outcome, and outcome() agrees with the data", async () => {
  const { coverage, untried } = await simulateEachFault(async ({ txn, heal, sometimes }) => {
    const error = await txn
      .transaction((t) => t.put("key", "x"))
      .catch((thrown: unknown) => thrown);
    const isUnknown = error instanceof ClientError && error.reason === "undetermined";
    if (isUnknown) await outcomeOf(error.outcome());
    await heal();
    const committed = isUnknown ? (await error.outcome()).committed : error === undefined;
    assert.is((await txn.get("key")) !== undefined, committed);
    sometimes("unknown and committed", isUnknown && committed);
    sometimes("unknown and lost", isUnknown && !committed);
  }, FAILURES);
  coverage.demand("commit: timeout", "commit: undetermined", "outcome: timeout");
  assert.equal([untried, coverage.missing], [0, ["commit: conflict", "commit: expired"]]);
  assert.throws(() => coverage.demand("commit: conflict"), /no run reached "commit: conflict"/);
});

test("raw writes fail with and without their effect, also in a keyspace", async () => {
  const { coverage } = await simulateEachFault(
    async ({ raw, heal, sometimes }) => {
      const swap = await outcomeOf(raw.compareAndSwap("lock", undefined, "x"));
      const batch = await outcomeOf(raw.batchPut(["a", "b"].map((key) => [key, "x"])));
      await heal();
      sometimes(`${swap} ${(await raw.batchGet(["lock"])).length}`);
      sometimes(`${batch} ${(await raw.batchGet(["a", "b"])).length}`);
    },
    { ...FAILURES, keyspace: "shop" },
  );
  coverage.demand("undetermined 0", "undetermined 1", "timeout 0", "timeout 1", "timeout 2");
});

test("a new client, a lock and a watch with a timeout meet their errors", async () => {
  const { coverage } = await simulateEachFault(async ({ sometimes }) => {
    const { client } = connectTxn("127.0.0.1:1");
    const locked = await outcomeOf(
      client.transaction((t) => t.put("key", "x"), { pessimistic: true }),
    );
    if (locked !== "ok") return;
    const watch = client.watch({ prefix: "key", from: 1n, timeoutMs: 5000 });
    sometimes(`watch: ${await outcomeOf(watch.next())}`);
  }, FAILURES);
  coverage.demand("lock: timeout", "commit: undetermined", "watch: ok", "watch: timeout");
});

test("an old snapshot expires", async () => {
  const { coverage } = await simulateEachFault(
    async ({ txn, sleep }) => {
      const work = async (): Promise<void> => {
        const t = await txn.begin();
        await sleep(1);
        await t.get("key").catch(reasonOf);
        await t.put("key", "x");
        await t.commit();
      };
      await outcomeOf(work());
    },
    { faults: ["old-snapshots"] },
  );
  coverage.demand("get: expired", "commit: expired");
});

test("injected waiting does not count against the limit, but the program's own does", async () => {
  await simulateEachFault(put, { limitMs: 200 });
  const endless = async (sim: Simulation): Promise<void> => {
    for (await put(sim); ; await sim.sleep(500)) await outcomeOf(sim.txn.get("key"));
  };
  const { message } = await failureOf(endless, {
    ...SMALL,
    faults: CALL_FAULT_NAMES,
    limitMs: 2000,
  });
  assert.match(message, "has not returned in 2000");
});

test("only other processes than the first crash, and heal waits for their locks", async () => {
  const crashes = { faults: ["call-crashes"] } as const;
  assert.is((await simulateEachFault(put, crashes)).runs, 0);
  const { coverage } = await simulateEachFault(async ({ txn, process, heal, sometimes }) => {
    const mode = { pessimistic: true, onePC: false, asyncCommit: false };
    const end = await process((own) => outcomeOf(own.txn.put("key", "x", mode)));
    await heal();
    sometimes(`${end ?? "crashed"} ${text(await txn.get("key", { timeoutMs: 5000 }))}`);
  }, crashes);
  coverage.demand("crashed ", "crashed x");
});

test("heal also waits for the locks of an optimistic commit, beyond limitMs", async () => {
  await simulateEachFault(
    async ({ txn, process, heal }) => {
      await process((own) => own.txn.put("key", "x", { onePC: false }));
      await heal();
      await txn.get("key", { timeoutMs: 1000 });
    },
    { faults: ["call-crashes"], limitMs: 1000 },
  );
});

test("crashes alone do not pause another process that polls", async () => {
  await simulateEachFault(
    async ({ txn, process, sleep, nowMs }) => {
      await process(put);
      const fromMs = nowMs();
      for (let i = 0; i < 5; i++) await txn.get("other").then(() => sleep(100));
      assert.ok(nowMs() - fromMs < 600);
    },
    { faults: ["call-crashes"], maxRuns: 2 },
  );
});

test("the report of a single fault has the program's keys, and claims no outcome", async () => {
  const program = async ({ raw, heal }: Simulation): Promise<void> => {
    const outcome = await outcomeOf(raw.compareAndSwap("lock", undefined, "x"));
    await heal();
    assert.is(outcome === "ok", (await raw.get("lock")) !== undefined);
  };
  const report = await simulateEachFault(program, { keyspace: "k" }).then(() => "", String);
  assert.match(report, /its write of lock is lost.*x\) is not acknowledged.*"site":"write lock"/s);
  assert.not.match(report, "drawn by the seed");
});

test("heal ends pauses and outages", async () => {
  await simulateEachFault(
    async ({ process, heal, sleep, nowMs }) => {
      const writer = process(put);
      await sleep(100);
      await heal();
      const healedMs = nowMs();
      assert.is(await writer, "ok");
      assert.ok(nowMs() - healedMs < 4000);
    },
    { faults: ["call-failures", "call-pauses"] },
  );
});

test("an embedded database has no failed calls, but its process crashes", async () => {
  const { coverage } = await simulateEachFault(async ({ process, sometimes }) => {
    const { client } = await open(":memory:");
    const book = (name: string) =>
      client.transaction(async (t) => (await t.get("seat")) ?? t.put("seat", name));
    sometimes("a crash", (await process(() => Promise.all([book("a"), book("b")]))) === undefined);
  });
  coverage.demand("commit: conflict");
  await simulateEachFault(async (sim) => {
    await put(sim);
    await (await open("data")).client.put("other", "x");
  }, FAILURES);
});

test("a commit to a shared embedded database can be undetermined", async () => {
  const { coverage } = await simulateEachFault(async () => {
    await outcomeOf((await open("data", { shared: true })).client.put("key", "x"));
  }, FAILURES);
  coverage.demand("commit: undetermined");
});

test("scenarios in which a process may crash list process-crashes", async () => {
  for (const maxFaults of [undefined, 2]) {
    const all = (await fc.sample(arbitraryScenario({ maxFaults }), { numRuns: 100 })).filter(
      ({ faults }) => faults.includes("call-crashes"),
    );
    assert.ok(all.length > 0);
    for (const { faults } of all)
      assert.ok(faults.includes("process-crashes") && new Set(faults).size <= (maxFaults ?? 4));
  }
  const timed = (await fc.sample(arbitraryScenario({ faults: FAULT_NAMES }), { numRuns: 1 }))[0]!
    .faults;
  assert.not.ok(timed.includes("call-crashes"));
  // Programs of 0.8.0 add faults at calls to such a scenario, so its type must allow them.
  assert.ok(["call-pauses"] satisfies typeof timed);
});

test("a written list keeps its timed crashes, and printed options repeat either kind", async () => {
  const body = async ({ process }: Simulation): Promise<void> => {
    const outcome = await process(async ({ sleep }) => {
      // One long sleep would be skipped, with its timed faults.
      for (let i = 0; i < 4; i++) await sleep(8000);
      return "slept";
    });
    throw new Error(outcome ?? "crashed");
  };
  const generated = (await fc.sample(arbitraryScenario(), { seed: 1, numRuns: 20 })).find(
    ({ faults }) => new Set(faults).size === 4,
  )!;
  const faults = ["call-crashes", "process-crashes"] as const;
  for (const [options, outcome] of [
    [generated, "slept"],
    [{ ...generated, faults }, "crashed"],
    [{ ...generated, faults: [...(generated.faults as FaultName[]), faults[1]] }, "crashed"],
    [{ ...SMALL, seed: generated.seed, faults: generated.faults }, "slept"],
    [{ ...SMALL, faults }, "crashed"],
  ] as const) {
    const report = await simulate(body, options).then(() => "", String);
    assert.match(report, `SimulationError: ${outcome}`);
    const printed = JSON.parse(report.split("To reproduce: ")[1]!) as typeof options;
    assert.equal(printed.faults, options.faults);
    assert.is(await simulate(body, printed).then(() => "", String), report);
  }
});

test("null in place of the options is refused with the name of the function", async () => {
  for (const run of [simulate, simulateEachFault]) {
    const problem = await run(put, null as never).then(() => "", String);
    assert.match(problem, `TypeError: the options of ${run.name}() must be an object`);
  }
  assert.throws(() => arbitraryScenario(null as never), /options of arbitraryScenario\(\) must be/);
});

test("the bound on runs is kept and reported", async () => {
  const all = await simulateEachFault(put, FAILURES);
  const some = await simulateEachFault(put, { ...FAILURES, maxRuns: 2 });
  assert.equal([some.requests, some.runs, some.untried], [3, 2, all.runs - 2]);
  for (const wrong of [{ maxRuns: -1 }, { faults: ["disks"] }, { coverage: {} }])
    assert.instance(
      await simulateEachFault(put, wrong as object).catch((error: unknown) => error),
      TypeError,
    );
});

test("a schedule repeats its run, and shrinks to the faults that matter", async () => {
  const lease = MISTAKES["the holder of a lease of a minute is not fenced"]!;
  const throwing = (sim: Simulation) =>
    lease(sim, false).then(() => Promise.reject(new Error("end")));
  for (let seed = 1; seed <= 4; seed++) {
    const options = { ...SMALL, seed, faults: [...CALL_FAULT_NAMES, "clocks"] } as const;
    const { story, schedule } = await failureOf(throwing, options);
    assert.equal((await failureOf(throwing, { ...options, schedule })).story, story);
  }
  const property = fc.property(arbitraryScenario({ faults: CALL_FAULT_NAMES }), async (world) => {
    await simulate((sim) => lease(sim, true), world);
  });
  const { errorInstance } = await detailsOf(property, { seed: 1 });
  const { schedule, message, options } = await (errorInstance as SimulationError).shrink();
  for (const i of schedule.strikes.keys()) {
    const fewer = { ...schedule, strikes: schedule.strikes.toSpliced(i, 1) };
    await simulate((sim) => lease(sim, true), { ...options, schedule: fewer });
  }
  assert.match(message, /process \d is paused/);
});

test("a property that passes prints what it never reached", async () => {
  const property = fc.property(arbitraryScenario({ faults: ["interleavings"] }), async (world) => {
    await simulate(async (sim) => sim.sometimes("it fails", (await put(sim)) !== "ok"), {
      ...world,
    });
  });
  let printed = "";
  const write = process.stderr.write.bind(process.stderr);
  process.stderr.write = (line: string) => Boolean((printed += line));
  await fc
    .assert(property, { numRuns: 2, plugins: [shrinkFaults] })
    .finally(() => (process.stderr.write = write));
  assert.match(
    printed,
    /2 runs never reached "it fails", .*"commit: undetermined".*call-faults\.test/,
  );
  assert.throws(() => new Coverage().demand(), /no run was counted/);
});

test("released lists of faults get no new ones, and replicas can be added to any scenario", async () => {
  for (const { faults, stores } of await fc.sample(arbitraryScenario({ faults: FAULT_NAMES }), {
    numRuns: 50,
  }))
    assert.ok(stores >= 3 && CALL_FAULT_NAMES.every((name) => !faults.includes(name)));
  for (const { faults } of await fc.sample(arbitraryScenario({ maxFaults: 1 }), { numRuns: 50 }))
    assert.ok(faults.length <= 1);
  assert.is((await simulate(put, { ...SMALL, faults: [], replicas: 3 })).value, "ok");
});

test.run();
