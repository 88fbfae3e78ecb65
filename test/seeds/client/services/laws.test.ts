/** Each law runs on fixed inputs, and on some that `FC_SEED` generates. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { pause } from "../../../../sim/kernel/machines/process.ts";
import { leadingStore } from "../../../rig/store/failover/cluster.ts";
import { suite } from "../../../harness.ts";
import { CALLS } from "../../../rig/client/services/calls.ts";
import {
  checkBelowCapacity,
  checkFailover,
  FAULTS,
  SERVERS,
} from "../../../rig/client/services/laws.ts";
import { type Conditions, withService } from "../../../rig/client/services/service.ts";

const test = suite("client: services");

const nameOf = (table: object): fc.Arbitrary<string> => fc.constantFrom(...Object.keys(table));
const anyMs = fc.constantFrom(1, 2, 5, 10, 20, 50, 100, 200, 500);
const anyConditions = fc.record<Conditions>({
  kind: nameOf(CALLS),
  roundTripMs: anyMs,
  syncMs: anyMs,
  deadlineBy: fc.constantFrom("option", "signal"),
});

/** Shrinking would take many whole runs. */
const forSome = <T>(
  numRuns: number,
  any: fc.Arbitrary<T>,
  law: (conditions: Conditions, value: T) => Promise<void>,
): Promise<void> =>
  fc.assert(fc.property(anyConditions, any, law), {
    numRuns,
    plugins: [fc.unbiased()],
    endOnFailure: true,
  });

const near = (kind: string): Conditions => ({
  kind,
  roundTripMs: 5,
  syncMs: 1,
  deadlineBy: "signal",
});

test("below the capacity no call fails", () =>
  forSome(5, fc.constantFrom(3, 30, 300, 800), checkBelowCapacity));

for (const kind of ["raw put", "raw batch put", "compare-and-swap"])
  test(`a long round trip does not limit the rate of ${kind}`, () =>
    checkBelowCapacity({ ...near(kind), roundTripMs: 200 }, 800));

test("after a failover calls succeed, whatever their deadlines", () => {
  const perSecond = fc.constantFrom(0.5, 5, 30);
  return forSome(
    12,
    fc.record({ server: nameOf(SERVERS), fault: nameOf(FAULTS), perSecond }),
    checkFailover,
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
