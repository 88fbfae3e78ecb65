/**
 * Each way to skip virtual time gives the outcomes of a run in which the servers get every tick.
 */
import * as assert from "uvu/assert";
import { SEEDED_KINDS } from "../../../sim/base/decisions/explicit-schedule.ts";
import { WHOLE } from "../../../sim/base/decisions/schedule.ts";
import type { AimedFault } from "../../../sim/frontends/proptest/calls/choices.ts";
import type { Simulation, SimulationOptions } from "../../../proptest/index.ts";
import { simulateOnce } from "../../../proptest/simulate.ts";
import { suite } from "../../harness.ts";

const test = suite("shortcuts of a simulation");

type Program = (sim: Simulation) => Promise<unknown>;

const reasonOf = (error: { readonly reason: string }): string => error.reason;

/** In each, process 2 has a fault at its write of `lease`. */
const PROGRAMS: Record<string, Program> = {
  async "a poller sees a lease expire"({ process, txn, sleep }) {
    const holder = process((own) =>
      own.txn.put("lease", "x", { expireInMs: 10_500 }).catch(reasonOf),
    );
    let polls = 0;
    for (await sleep(1000); await txn.get("lease"); await sleep(1000)) polls += 1;
    assert.is(polls, 10);
    return holder;
  },
  async "a watcher gets a write"({ process, txn, sleep }) {
    const holder = process((own) => own.txn.put("lease", "x").catch(reasonOf));
    const event = txn
      .watch({ prefix: "news" })
      .next()
      .then(() => "in time");
    await sleep(8200);
    await txn.put("news", "x");
    return [await Promise.race([event, sleep(300)]), await holder];
  },
  async "a waiter gives up, and later takes the lock"({ process, txn, sleep, nowMs }) {
    const holder = process(async (own) => {
      const t = await own.txn.begin({ pessimistic: true });
      await t.put("row", "x");
      await own.txn.put("lease", "x").catch(reasonOf);
      return t.commit().then(() => "committed", reasonOf);
    });
    const outcomes: unknown[] = [];
    for (const ms of [5200, 1300, 20_000]) {
      await sleep(ms);
      const [t, fromMs] = [await txn.begin({ pessimistic: true }), nowMs()];
      outcomes.push(
        await t.put("row", "y", { timeoutMs: 200 }).catch(reasonOf),
        nowMs() - fromMs < 400,
      );
      await t.rollback();
    }
    return [outcomes, await holder];
  },
};

async function compare(program: Program, given: SimulationOptions): Promise<void> {
  const options = { stores: 1, members: 1, settings: "usual", ...given } as const;
  const short = await simulateOnce(program, options, {});
  const full = await simulateOnce(program, options, { skipsTime: false });
  assert.equal(short.value, full.value);
  assert.ok(short.events < full.events || options.stores !== 1, "no time was skipped");
}

for (const [name, program] of Object.entries(PROGRAMS)) {
  for (const [action, stores] of [
    ["pause", 1],
    ["cut", 1],
    ["crash", 1],
    ["pause", 3],
  ] as const) {
    test(`${name} during a ${action}, with ${stores} stores`, () => {
      const place = { client: "process 2", site: "prewrite lease", number: 1, request: "" };
      const fault: AimedFault = {
        name: `fault/${action}`,
        atUs: 0,
        lastsUs: 45e6,
        strike: {
          type: "at_request",
          ...place,
          action,
          moment: "answer",
          until: action === "cut" ? "failure" : "time",
        },
      };
      const schedule = { ...WHOLE, drawn: SEEDED_KINDS, strikes: [fault] };
      // The first write of a run is sent twice.
      const setup = ({ txn }: Simulation): Promise<void> => txn.put("first", "x");
      return compare(program, { faults: ["call-pauses"], stores, schedule, setup });
    });
  }
}

test("values expire while all processes sleep", async () => {
  const program: Program = async ({ txn, raw, sleep }) => {
    for (const seconds of [28, 32]) {
      await txn.put(`${seconds}`, "x", { expireInMs: seconds * 1000 });
      await raw.put(`${seconds}`, "x", { ttlSeconds: seconds });
    }
    await sleep(30_000);
    return [await raw.batchGet(["28", "32"]), await txn.batchGet(["28", "32"])];
  };
  for (const faults of [[], ["call-crashes"]] as const)
    await compare(program, { faults, keyspace: "shop" });
});

test.run();
