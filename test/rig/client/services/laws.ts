/** Laws for a client whose calls arrive at their own rate. */
import * as assert from "uvu/assert";
import { slowDown } from "../../../../sim/faults/processors.ts";
import { crash, pause } from "../../../../sim/kernel/machines/process.ts";
import type { Machine, World } from "../../../../sim/kernel/world.ts";
import { leadingMember, leadingStore } from "../../store/failover/cluster.ts";
import { type Conditions, latencyMs, type Result, type Service, withService } from "./service.ts";

const MIN_DEADLINE_MS = 100;
/** The time in docs/operate/operations.md. */
const FAILOVER_MS = 10_000;
/** After its last call, a client's probes and clean-ups end within this time. */
const IDLE_AFTER_MS = 15_000;

const deadlineOf = (conditions: Conditions, latencies: number): number =>
  Math.max(MIN_DEADLINE_MS, Math.ceil(latencies * latencyMs(conditions)));

/** Below the capacity no call fails. About `concurrency` calls are in progress at a time. */
export const checkBelowCapacity = (conditions: Conditions, concurrency: number): Promise<void> =>
  withService(conditions, async (service) => {
    const ms = Math.max(latencyMs(conditions), MIN_DEADLINE_MS);
    // The simulated stores serve several times this rate.
    const rate = Math.min(5000, (concurrency * 1000) / ms);
    assertSuccess(await service.offer(rate, 3 * ms, deadlineOf(conditions, 1.25)));
    await assertIdle(service);
  });

export const SERVERS: Readonly<Record<string, (world: World) => readonly Machine[]>> = {
  "the leading store": (world) => [leadingStore(world)],
  "a following store": (world) => [world.stores.find((one) => one !== leadingStore(world))!],
  "PD's leader": (world) => [leadingMember(world)],
  "the first PD member": (world) => [world.members[0]!],
  "both leaders": (world) => [leadingStore(world), leadingMember(world)],
};

export const FAULTS: Readonly<Record<string, (world: World, server: Machine) => void>> = {
  killed: (world, server) => crash(world, server, "process"),
  frozen: (_, server) => pause(server),
  // Each step takes seconds, so the server loses its leaderships.
  slow: (_, server) => void slowDown([server], 200_000),
};

export interface Failure {
  readonly server: string;
  readonly fault: string;
  readonly perSecond: number;
}

/** Every call succeeds that starts later than the documented time after the fault. */
export const checkFailover = (conditions: Conditions, failure: Failure): Promise<void> =>
  withService(conditions, async (service, world) => {
    for (const server of SERVERS[failure.server]!(world)) FAULTS[failure.fault]!(world, server);
    const deadlineMs = deadlineOf(conditions, 1.25);
    const results = await service.offer(failure.perSecond, FAILOVER_MS + 8000, deadlineMs);
    assertSuccess(results.filter(({ startMs }) => startMs >= FAILOVER_MS));
    await assertIdle(service);
  });

export function assertSuccess(results: readonly Result[]): void {
  assert.ok(results.length > 0);
  const failed = results.filter(({ error }) => error !== undefined);
  const { startMs = 0, error } = failed.at(-1) ?? {};
  const last = `the last at ${Math.round(startMs)} ms: ${error?.message}`;
  assert.ok(failed.length === 0, `${failed.length} of ${results.length} calls fail, ${last}`);
}

export async function assertIdle(service: Service): Promise<void> {
  for (let ms = 0; ms < IDLE_AFTER_MS && service.pending > 0; ms += 100)
    await service.ports.clock.sleep(100, undefined);
  assert.ok(service.pending === 0, `an idle client has ${service.pending} requests and timers`);
}
