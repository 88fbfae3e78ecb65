/** What the checks accept after PD is put back to an older copy, and what they still reject. */
import * as assert from "uvu/assert";
import * as idMap from "../../../engine/base/id-map.ts";
import { RegionId, Ticket } from "../../../engine/base/ids.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { epochOf } from "../../../engine/region/descriptor.ts";
import type { StoreState } from "../../../engine/store/state.ts";
import { checkResolvedTs } from "../../../sim/checkers/published-resolved-ts.ts";
import { publishedOf } from "../../../sim/checkers/published-state.ts";
import type { StoreStep } from "../../../sim/checkers/published-step.ts";
import { checkPdCall } from "../../../sim/checkers/resources/store-work.ts";
import { faultLog } from "../../../sim/cluster/fault-log.ts";
import { replicasOf } from "../../../sim/cluster/replicas.ts";
import { suite } from "../../harness.ts";
import { running, THREE, violation } from "../../rig/sim/running.ts";

const test = suite("sim/checkers: an older oracle");

const cluster = { stores: [1], members: [1], replicas: [1] };
const world = await running({ ...THREE, cluster }, false);
const machine = world.stores[0]!;
const healthy = machine.state!;
const sample = healthy.timestamps.oracle.sample!;

function tickOf(before: StoreState, after: StoreState): StoreStep {
  world.checks.violation = undefined;
  const record = publishedOf(world).processes.get(machine)!;
  const inputs = [{ type: "tick" } as const];
  return { world, machine, record, nowMs: sample.askedAt + 1, before, after, inputs, effects: [] };
}

test("a store may ask for a timestamp at each tick only while a fault keeps PD behind it", () => {
  const ticket = Ticket(1);
  const verdictWith = (commitsEndMs: number): string => {
    const pd = { ...healthy.pd, times: { ...healthy.pd.times, commitsEndMs } };
    const call = { ticket, at: sample.askedAt + 1, purpose: { type: "oracle" } } as const;
    const calls = { ...pd.calls, byTicket: idMap.set(pd.calls.byTicket, ticket, call) };
    checkPdCall(tickOf({ ...healthy, pd }, { ...healthy, pd: { ...pd, calls } }), ticket);
    return violation(world);
  };
  assert.match(verdictWith(sample.ms + 1), "calls PD without need (oracle)");
  faultLog(world).push({ event: { type: "crash" }, fromUs: 0, toUs: 1 });
  assert.is(verdictWith(sample.ms + 1), "none");
  assert.match(verdictWith(sample.ms), "calls PD without need (oracle)");
});

test("a store may resolve what PD had issued before it was put back, and nothing later", () => {
  const { region, applied: index } = replicasOf(machine)[0]!;
  const { version } = epochOf(region);
  const { ts } = healthy.resolver;
  const verdictWith = (issuedTs: bigint, lostTs: bigint | undefined): string => {
    Object.assign(publishedOf(world), { issuedTs, lostTs });
    const resolved = { region: RegionId(region.id), version, index, ts: Timestamp(ts) };
    checkResolvedTs(tickOf(healthy, healthy), resolved);
    return violation(world);
  };
  assert.is(verdictWith(ts, undefined), "none");
  assert.match(verdictWith(ts - 1n, undefined), "PD has not issued it");
  assert.is(verdictWith(0n, ts), "none");
  assert.match(verdictWith(ts - 1n, ts - 1n), "PD has not issued it");
});

test.run();
