/** The laws of admission control (docs/design/requests.md), for a service on slowed processors. */
import * as assert from "uvu/assert";
import type { Ports, Priority } from "../../../../client/core/ports.ts";
import { serverOf } from "../../../../sim/cluster/service/server.ts";
import { slowDown } from "../../../../sim/faults/processors.ts";
import type { World } from "../../../../sim/kernel/world.ts";
import { asyncClient } from "../../../../sim/workloads/async-client.ts";
import { suite } from "../../../harness.ts";
import { leadingStore } from "../../../rig/store/failover/cluster.ts";
import {
  assertIdle,
  assertSuccess,
  checkBelowCapacity,
} from "../../../rig/client/services/laws.ts";
import { type Conditions, Service, withService } from "../../../rig/client/services/service.ts";

const test = suite("client: services and admission");

const SLOWDOWN = 200;
const DEADLINE_MS = 1000;

const conditionsOf = (
  kind: string,
  deadlineBy: Conditions["deadlineBy"] = "signal",
): Conditions => ({
  kind,
  roundTripMs: 1,
  syncMs: 1,
  deadlineBy,
  hasAdmission: true,
});

const SCANS = conditionsOf("scan");

const statisticsOf = (world: World) =>
  serverOf(world, leadingStore(world)).requests.admission!.statistics();

/** Returns how long the calls have taken. All must succeed. */
async function burstMs(service: Service, count: number): Promise<number> {
  const { clock } = service.ports;
  const startMs = clock.nowMs();
  const errors = await Promise.all(Array.from({ length: count }, () => service.call(10_000)));
  assert.is(errors.find((error) => error !== undefined)?.message, undefined);
  return clock.nowMs() - startMs;
}

/**
 * Bursts shorten the stores' turns, so that the next one has to wait. One is not always enough,
 * because a few turns of the old length can serve all of it.
 */
async function slowDownFor(service: Service, world: World): Promise<void> {
  slowDown(world.stores, SLOWDOWN);
  for (const count of [600, 200]) await burstMs(service, count);
}

/** A service with its own connection. It runs on the host of a PD member, and does not batch. */
async function otherService(world: World, priority?: Priority): Promise<Service> {
  const ports = await new Promise<Ports>((resolve) =>
    asyncClient(world, world.members[0]!.node, "other", async (own) => resolve(own)).start(),
  );
  const service = new Service(world, { ...ports, priority }, SCANS);
  await service.prepare();
  return service;
}

test("below the capacity no call fails over a long round trip", () =>
  checkBelowCapacity({ ...conditionsOf("transaction"), roundTripMs: 200 }, 60));

test("a burst waits and is not refused, if its callers have time", () =>
  withService(conditionsOf("put"), async (service, world) => {
    slowDown(world.stores, SLOWDOWN / 4);
    await burstMs(service, 400);
    const { waitedMs, refused } = statisticsOf(world);
    assert.ok(waitedMs > 0);
    assert.is(Math.max(...Object.values(refused)), 0);
  }));

for (const conditions of [SCANS, conditionsOf("transaction", "option")]) {
  test(`above the capacity, a ${conditions.kind} succeeds nearly as often as at it`, () =>
    withService(conditions, async (service, world) => {
      // Slower processors would need much of the deadline for the least work of one turn.
      slowDown(world.stores, 0.75 * SLOWDOWN);
      const capacity = await service.capacity();
      const all = await service.offer(3 * capacity, 4500, DEADLINE_MS);
      const second = all.filter(({ startMs }) => startMs >= 3000 && startMs < 4000);
      const errors = second.flatMap(({ error }) => error ?? []);
      const share = (second.length - errors.length) / capacity;
      assert.ok(share >= 0.6, `successes are ${Math.round(100 * share)} % of the capacity`);
      const named = errors.filter(({ message }) => /store \d+ is overloaded/.test(message));
      assert.ok(named.length >= 0.8 * errors.length, `${named.length} of ${errors.length} errors`);
      assertSuccess(await service.offer(capacity / 4, 1000, DEADLINE_MS));
      slowDown(world.stores, 1);
      await assertIdle(service);
    }));
}

test("a transaction that holds a lock commits ahead of waiting requests", () =>
  withService(SCANS, async (service, world) => {
    const transaction = await service.clients[0]!.txn.begin({ pessimistic: true });
    await transaction.put("k", "v");
    await slowDownFor(service, world);
    const burst = burstMs(service, 400);
    await service.ports.clock.sleep(50, undefined);
    await transaction.commit();
    assert.ok(statisticsOf(world).waiting > 200);
    await burst;
  }));

for (const isBatched of [true, false]) {
  test(`a store drops the waiting ${isBatched ? "commands" : "unary calls"} of aborted callers`, () =>
    withService(SCANS, async (batching, world) => {
      const service = isBatched ? batching : await otherService(world);
      await slowDownFor(service, world);
      await Promise.all(Array.from({ length: 200 }, () => service.call(100)));
      await service.ports.clock.sleep(200, undefined);
      const { waiting, refused } = statisticsOf(world);
      assert.is(waiting, 0);
      assert.ok(refused.cancelled >= 100, `${refused.cancelled} are dropped`);
    }));
}

test("a connection with few calls overtakes the burst of another", () =>
  withService(SCANS, async (service, world) => {
    const other = await otherService(world);
    await slowDownFor(service, world);
    const burst = burstMs(service, 400);
    await service.ports.clock.sleep(100, undefined);
    assert.ok((await burstMs(other, 4)) < (await burst) / 5);
  }));

test("low priority runs at full speed alone, and progresses slowly beside other work", () =>
  withService(SCANS, async (service, world) => {
    const low = await otherService(world, "low");
    await slowDownFor(service, world);
    const normalMs = await burstMs(service, 300);
    await service.ports.clock.sleep(2000, undefined);
    const [besideMs, fewMs] = await Promise.all([
      burstMs(service, 300),
      burstMs(low, 8),
      burstMs(low, 300),
    ]);
    assert.ok(besideMs < 1.4 * normalMs, `${besideMs} ms instead of ${normalMs}`);
    assert.ok(fewMs < besideMs, `the first calls of low priority take ${fewMs} ms`);
    await service.ports.clock.sleep(2000, undefined);
    assert.ok((await burstMs(low, 300)) < 1.2 * normalMs);
  }));

test.run();
