/**
 * While two stores of three are well and connected, a call with default options succeeds within
 * 10 s, or 15 s if a disk hangs. All callers have the faulty store cached as the leader.
 */
import { equal, ok } from "uvu/assert";
import type { Key } from "../../../../engine/base/bytes.ts";
import { describeProblems } from "../../../../engine/base/problems.ts";
import { Backoff } from "../../../../client/core/calls/backoff.ts";
import { Cluster, REPEATABLE } from "../../../../client/core/routing/cluster.ts";
import type { Ports } from "../../../../client/core/ports.ts";
import { RawClient } from "../../../../client/core/raw/raw-client.ts";
import { SplitRegionRequest } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { hasHungDisk } from "../../../../engine/store/index.ts";
import { readClock } from "../../../../sim/clock/clock.ts";
import { endpointsOf } from "../../../../sim/kernel/endpoints.ts";
import type { World } from "../../../../sim/kernel/world.ts";
import { libraryOf } from "../../../../sim/workloads/library.ts";
import { suite } from "../../../harness.ts";
import { type Caller, type Kind, KINDS } from "../../../rig/store/failover/calls.ts";
import {
  type Fault,
  FAULTS,
  inCluster,
  leadingStore,
} from "../../../rig/store/failover/cluster.ts";

const test = suite("failover");

/** After the fault: at once, during the election, and when the new leader has long been known. */
const DELAYS_MS = [0, 1200, 8000];

async function callerOf(world: World, ports: Ports, id: number): Promise<Caller> {
  const rawCluster = new Cluster(ports, endpointsOf(world), "raw");
  const raw = new RawClient(rawCluster);
  const { txn } = libraryOf(world, ports);
  const [rawKey, keys] = [`z${id}`, [`n${id}`, `a${id}`] as const];
  await raw.put(rawKey, "0");
  for (const key of keys) await txn.put(key, "0");
  return { raw, rawCluster, txn, rawKey, keys };
}

/** Waits for three replicas, and splits the first region. */
async function prepare(world: World, ports: Ports): Promise<void> {
  await ports.clock.sleep(8000, undefined);
  const backoff = new Backoff(ports, 10_000, undefined);
  await libraryOf(world, ports).cluster.send(backoff, "m" as Key, REPEATABLE, (context) => ({
    method: "SplitRegion",
    request: SplitRegionRequest.make({ context, splitKeys: ["m" as Key] }),
  }));
  await ports.clock.sleep(1000, undefined);
}

/** Moves all values from the memtable to tables, and lets the regions hibernate. */
async function settle({ raw }: Caller, ports: Ports): Promise<void> {
  for (let i = 0; i < 3; i++) await raw.put("zz", "x".repeat(5000));
  await ports.clock.sleep(1000, undefined);
}

/** The calls that fail or take too long. */
async function callsUnder(fault: Fault, kinds: readonly Kind[], seed: string): Promise<string[]> {
  const wrong: string[] = [];
  await inCluster(seed, async (world, ports) => {
    const { clock } = ports;
    await prepare(world, ports);
    const calls = [];
    for (const delayMs of DELAYS_MS) {
      for (const kind of kinds)
        calls.push({ kind, delayMs, caller: await callerOf(world, ports, 10 + calls.length) });
    }
    await settle(calls[0]!.caller, ports);
    fault.inject(world, leadingStore(world));
    const runs = calls.map(async ({ kind, delayMs, caller }) => {
      await clock.sleep(delayMs, undefined);
      const [startMs, name] = [clock.nowMs(), `${kind.name} at ${delayMs} ms`];
      try {
        await kind.call(caller);
        const ms = Math.round(clock.nowMs() - startMs);
        if (ms > fault.boundMs) wrong.push(`${name} took ${ms} ms`);
        await kind.verify?.(caller);
      } catch (error) {
        wrong.push(`${name}: ${String(error)}`);
      }
    });
    await Promise.all(runs);
  });
  return wrong;
}

for (const [i, fault] of FAULTS.entries()) {
  // Apart, because a write would reveal a hung disk to the readers.
  for (const writes of [false, true]) {
    const what = writes ? "writes" : "reads";
    test(`${what} succeed within ${fault.boundMs / 1000} s of ${fault.name}`, async () => {
      const kinds = KINDS.filter(
        (kind) => kind.writes === writes && (fault.answers || kind.isClientGo !== true),
      );
      equal(await callsUnder(fault, kinds, `${what}${i}`), []);
    });
  }
}

test("a store reports reads that hang, and its other regions are evicted", () =>
  inCluster("report", async (world, ports) => {
    await prepare(world, ports);
    const caller = await callerOf(world, ports, 10);
    await settle(caller, ports);
    const store = leadingStore(world);
    FAULTS.find(({ name }) => name === "hung reads")!.inject(world, store);
    await caller.raw.get(caller.rawKey);
    await ports.clock.sleep(8000, undefined);
    ok(hasHungDisk(store.state!));
    equal(describeProblems(store.state!.problems, readClock(store.clock, world.timeUs)), [
      `the disk hangs: store ${store.id}: a read does not complete; check the device, or stop the store`,
    ]);
    const backoff = new Backoff(ports, 1000, undefined);
    const idle = await caller.rawCluster.placement.region(backoff, "a" as Key);
    ok(idle?.leader !== undefined && idle.leader.storeId !== store.id);
  }));

test.run();
