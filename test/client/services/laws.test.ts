/** Each law runs on fixed inputs, and on some that `FC_SEED` generates. */
import fc from "fast-check";
import * as assert from "uvu/assert";
import { pause } from "../../../sim/kernel/machines/process.ts";
import { leadingStore } from "../../store/failover/cluster.ts";
import { suite } from "../../harness.ts";
import { CALLS } from "./calls.ts";
import { checkBelowCapacity, checkFailover, checkOverload, FAULTS, SERVERS } from "./laws.ts";
import { type Conditions, withService } from "./service.ts";

const test = suite("client: services");

const nameOf = (table: object): fc.Arbitrary<string> => fc.constantFrom(...Object.keys(table));
const anyMs = fc.constantFrom(1, 2, 5, 10, 20, 50, 100, 200, 500);
const anyConditions = fc.record<Conditions>({
  kind: nameOf(CALLS),
  roundTripMs: anyMs,
  syncMs: anyMs,
  deadlineBy: fc.constantFrom("option", "signal"),
});

const anySpread = fc.record({ regions: fc.constantFrom(6, 24), clients: fc.constantFrom(1, 2, 4) });

/** Shrinking would take many whole runs. */
const forSome = <T>(
  numRuns: number,
  any: fc.Arbitrary<T>,
  law: (conditions: Conditions, value: T) => Promise<void>,
): Promise<void> =>
  fc.assert(fc.asyncProperty(anyConditions, any, law), {
    numRuns,
    unbiased: true,
    endOnFailure: true,
  });

const near = (kind: string): Conditions => ({
  kind,
  roundTripMs: 5,
  syncMs: 1,
  deadlineBy: "signal",
});

for (const loadShedding of [false, true])
  test(`below the capacity no call fails, with loadShedding ${loadShedding}`, () =>
    forSome(5, fc.constantFrom(3, 30, 300, 800), (conditions, concurrency) =>
      checkBelowCapacity({ ...conditions, loadShedding }, concurrency),
    ));

for (const kind of ["raw put", "raw batch put", "compare-and-swap"])
  test(`a long round trip does not limit the rate of ${kind}`, () =>
    checkBelowCapacity({ ...near(kind), roundTripMs: 200 }, 800));

test("above the capacity only the excess fails", () =>
  forSome(3, fc.constantFrom(1.2, 2, 3), checkOverload));

for (const kind of ["raw get", "pessimistic put"])
  test(`three times the capacity of ${kind} does not lower it`, () => checkOverload(near(kind), 3));

test("an overload from several clients over many regions does not lower the capacity", () =>
  forSome(2, anySpread, ({ kind, deadlineBy }, spread) =>
    // Longer deadlines scale the links down so far that the clients' probes fill them.
    // `spread-load.test.ts` has those deadlines, and more regions and clients.
    checkOverload({ ...near(kind), deadlineBy, ...spread }, 2),
  ));

test("after a failover calls succeed, whatever their deadlines", () => {
  const perSecond = fc.constantFrom(0.5, 5, 30);
  return forSome(
    12,
    fc.record({ server: nameOf(SERVERS), fault: nameOf(FAULTS), perSecond }),
    async (conditions, failure) => {
      await checkFailover(conditions, failure);
      await checkFailover({ ...conditions, loadShedding: true }, failure);
    },
  );
});

for (const [kind, server] of [
  ["get", "the leading store"],
  ["get", "PD's leader"],
  ["follower get", "a following store"],
] as const)
  test(`short signals succeed after ${server} has frozen`, () =>
    checkFailover(near(kind), { server, fault: "frozen", perSecond: 2 }));

test("a watch leaves a frozen store that its client's calls have found", () =>
  withService(near("get"), async (service, world) => {
    const [{ txn }, { clock }] = [service.clients[0]!, service.ports];
    const events = txn.watch({ prefix: "w" });
    const next = events.next();
    await clock.sleep(3000, undefined);
    pause(leadingStore(world));
    await service.offer(2, 5000, 100);
    const startMs = clock.nowMs();
    await txn.put("w", "v");
    assert.is((await next).value?.changes.length, 1);
    assert.ok(clock.nowMs() - startMs < 2000);
    await events.return();
  }));

test.run();
