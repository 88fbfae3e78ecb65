import { runInThisContext } from "node:vm";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { Coverage, simulate, simulateEachFault, type Simulation } from "rutile/sim";
import { arbitraryScenario } from "rutile/sim/fast-check";
import { decisionsOf } from "../../../sim/base/decisions/decisions.ts";
import type { Target } from "../../../sim/frontends/proptest/calls/choices.ts";
import { withSweep } from "../../../sim/frontends/proptest/calls/sweep.ts";
import { suite } from "../../harness.ts";
import { failureOf, SMALL } from "../../rig/proptest/programs.ts";
import { project } from "../../rig/proptest/project.ts";
import { detailsOf } from "../../rig/proptest/run-details.ts";
import { wideService } from "../../rig/proptest/wide-service.ts";

const test = suite("the lines of a program");

const FAULTS = ["call-failures", "call-crashes"] as const;

const programOf = (source: string, filename = "/shop/shop.js") =>
  runInThisContext(source, { filename }) as (sim: Simulation) => Promise<void>;

/** The part of the coverage's text that lists lines. */
const linesOf = (coverage: Coverage): string[] =>
  String(coverage)
    .split("\n")
    .filter((line) => / never met |\.[jt]s:/.test(line))
    .map((line) => line.trim().replace(/[^(]*[\\/]/, ""));

test("a rare delete among 30 lines loses its message within 20 runs, and again alone", async () => {
  const body = wideService(true);
  const property = fc.property(arbitraryScenario(), async (world) => {
    await simulate(body, world);
  });
  const details = await detailsOf(property, { numRuns: 20, seed: 1, endOnFailure: true });
  const { message } = details.errorInstance as Error;
  assert.match(message, /^message \d+ is lost/);
  const options = JSON.parse(/To reproduce: (.*)/.exec(message)![1]!) as object;
  const log = (text: string): string[] => text.split("\n").filter((line) => /^ *\d/.test(line));
  assert.equal(log((await failureOf(body, options)).message), log(message));
});

test("a sweep gives a rare write in a busy transaction a chance many times as high", () => {
  const faults = { usual: 0, rare: 0 };
  for (let seed = 1; seed <= 200; seed++) {
    const draw = withSweep(decisionsOf(String(seed)), FAULTS, () => undefined);
    for (let i = 0; i < 100; i++) {
      const isRare = i === 80;
      const request = { kind: "prewrite", keys: ["key"], source: 0, writers: [isRare ? 2 : 1] };
      const target = { client: "process 2", request, canCrash: true, restarts: true };
      if (draw(target as unknown as Target) !== undefined) faults[isRare ? "rare" : "usual"] += 1;
    }
  }
  assert.ok(faults.rare > 80 && faults.rare > (10 * faults.usual) / 99, JSON.stringify(faults));
});

test("a sweep seldom fails a read in a run's first minute, and often afterwards", () => {
  const [early, late] = [1_000_000, 61_000_000].map((atUs) => {
    const request = { kind: "read", keys: ["key"], source: 0 };
    const target = { client: "process 1", request, atUs } as unknown as Target;
    return Array.from({ length: 200 }, (_, seed) =>
      withSweep(decisionsOf(String(seed)), ["call-failures"], () => undefined)(target),
    ).filter((fault) => fault !== undefined).length;
  });
  assert.ok(early! < 15 && late! > 35, `${early} early and ${late} late`);
});

type Deadline = (work: (signal?: AbortSignal) => Promise<void>) => Promise<void>;

const LATE = new Error("the handler's deadline has passed");

/** Each rejects with `LATE` after 2 s, which is long before any timeout of the client. */
const DEADLINES: Readonly<Record<string, Deadline>> = {
  timer: (work) =>
    Promise.race([work(), new Promise<void>((_, reject) => setTimeout(reject, 2000, LATE))]),
  async signal(work) {
    const signal = AbortSignal.timeout(2000);
    await work(signal).catch((error: unknown) => {
      throw signal.aborted ? LATE : error;
    });
  },
};

for (const [name, withDeadline] of Object.entries(DEADLINES))
  test(`no call of a sweep fails before the program's own ${name}`, async () => {
    let late = 0;
    const body = async ({ txn }: Simulation): Promise<void> => {
      for (const key of "abcd")
        await withDeadline((signal) =>
          txn.transaction(async (t) => t.put(key, (await t.get(key)) ?? "x"), { signal }),
        ).catch((error: unknown) => {
          if (error !== LATE) throw error;
          late += 1;
        });
    };
    for (let seed = 1; seed <= 12; seed++)
      await simulate(body, { ...SMALL, seed, faults: ["call-failures"], ambient: "simulate" });
    assert.ok(late >= 10, `${late} calls were late`);
  });

test("a pass names the lines that no fault could strike, and not their helper", async () => {
  const { coverage } = await simulateEachFault(
    programOf(`async (sim) => {
      const save = async (txn, key) => { await 0; await txn.put(key, "x").catch(String); };
      await sim.process(async function order({ txn }) { await save(txn, "order"); });
      await save(sim.txn, "admin");
      await sim.heal();
      await sim.process(async function relay({ txn }) { await save(txn, "mail"); });
      await sim.txn.get("order");
    }`),
    { faults: FAULTS, setup: ({ txn }) => txn.put("stock", "x") },
  );
  assert.equal(linesOf(coverage), [
    "2 lines never met a crash:",
    "shop.js:4, which ran only in the first process",
    "relay (shop.js:6), which ran only after heal()",
    "1 line never met an unknown outcome:",
    "relay (shop.js:6), which ran only after heal()",
  ]);
});

test("a loaded TypeScript service has its source lines, also within a transaction", async () => {
  const service = project({
    "service.ts": `interface Padding {
      unused: string;
    }
    export async function sell(txn: any, isRefund: boolean): Promise<void> {
      await txn.transaction(async function body(t: any) {
        await t.put("sale", "x");
        if (isRefund) await t.delete("refund");
      }).catch(String);
    }`,
  });
  const { coverage } = await simulateEachFault(
    ({ process, heal }) =>
      process(async ({ load, txn }) => {
        const { sell } = await load<{ sell: (...given: unknown[]) => Promise<void> }>(service);
        for (const isRefund of [false, true]) {
          if (isRefund) await heal();
          await sell(txn, isRefund);
        }
      }),
    { faults: ["call-failures"] },
  );
  assert.equal(linesOf(coverage), [
    "1 line never met an unknown outcome:",
    "body (service.ts:7), which ran only after heal()",
  ]);
});

test("a seed has the same faults in another folder, and if its service is a package", async () => {
  const source = `async ({ txn, raw }) => {
    for (let i = 0; i < 4; i++) {
      await txn.put("a", "x" + i).catch(String);
      if (i === 2) await raw.put("b", "x").catch(String);
    }
  }`;
  for (let seed = 1; seed <= 4; seed++) {
    const traces = new Set<string>();
    for (const file of ["/shop/a.js", "/other/checkout/b.js", "/app/node_modules/shop/c.js"]) {
      const service = programOf(source, file);
      const body = (sim: Simulation): Promise<void> => service(sim);
      traces.add((await simulate(body, { ...SMALL, seed, faults: FAULTS })).trace);
    }
    assert.is(traces.size, 1);
  }
});

test.run();
