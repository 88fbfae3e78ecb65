/**
 * Skips the time in which nothing happens to a deployment. An idle cluster still has hundreds of
 * ticks and heartbeats in a second, so that an hour of them would take a minute.
 *
 * During a skip, the clocks of all servers and clients stand still and all pending events wait, so
 * no node notices it. One long timer decides about redundancy, and must count the skipped time: PD
 * replaces a store that has been silent for `max-store-down-time`. So a skip adds its length to the
 * silence that PD's leader has noted, and it ends before that timer does.
 */
import * as idMap from "../../../engine/base/id-map.ts";
import type { PlacementState } from "../../../engine/placement/index.ts";
import { settingsOf } from "../../../engine/placement/schedule/cluster/view.ts";
import { readClock, stepWall, suspend } from "../../clock/clock.ts";
import type { Deployment } from "../../cluster/deployment.ts";
import { later } from "../../cluster/later.ts";
import { reschedule } from "../../kernel/event-queue.ts";
import { PLACEMENT_STEPPED } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { PlacementMachine, World, WorldEvent } from "../../kernel/world.ts";
import { electionUs } from "../recovery-time/elections.ts";
import { type Stretch, timeText } from "./downtime.ts";
import type { Meter } from "./meter.ts";
import { narrateNow } from "../../base/trace/trace.ts";
import { clientState } from "../../cluster/client-state.ts";

const POLL_US = 1_000_000;
/** In election timeouts. It outlasts the periodic check of hibernating regions, which takes 30. */
const QUIET_ELECTIONS = 35;
/** A skip ends this long before whatever limits it. */
const LEAD_US = 1_000_000;
/** A message or a write that is due later than this is held back by a fault. */
const HELD_US = 10_000_000;
/** These actions only repeat a look at the cluster. After a skip they run at once. */
const POLLS: ReadonlySet<string> = new Set(["probe", "operator", "planned_stop"]);

/** Notes when PD last ran an operator. Call the result for that time. */
export function watchScheduling(world: World): () => number {
  let activeUs = world.timeUs;
  on(world, PLACEMENT_STEPPED, (_, { after }) => {
    if ((after.leadership?.scheduling.running.size ?? 0) > 0) activeUs = world.timeUs;
  });
  return () => activeUs;
}

/**
 * `scheduledUs` is the result of `watchScheduling`, and no skip goes beyond `endUs`. The result
 * gains an entry with each skip.
 */
export function skipQuietTime(
  world: World,
  { store, placement }: Deployment,
  meter: Meter,
  scheduledUs: () => number,
  endUs: () => number,
): readonly Stretch[] {
  const skipped: Stretch[] = [];
  const silentMs = Math.max(placement.storeDisconnectedMs, 2 * store.storeHeartbeatMs);
  const reportMs = Math.max(store.storeHeartbeatMs, store.regionHeartbeatMs);
  const quietUs = Math.max(QUIET_ELECTIONS * electionUs(world), (silentMs + 2 * reportMs) * 1000);
  // Only a fault or step in effect starts long timers. After other changes PD needs the next
  // reports.
  const restUs = electionUs(world) + 2 * reportMs * 1000;
  const isAtRest = (): boolean => {
    // While all groups have a quorum, a timer is more likely to end a wait, which a skip would
    // lengthen.
    const waitsUs = meter.waitsSinceUs.map((us) => us + (meter.lacksQuorum ? 0 : 2 * quietUs));
    const upsetUs = meter.causes.phase === "during" ? meter.upsetUs : -Infinity;
    return (
      world.timeUs >= Math.max(upsetUs, ...waitsUs) + quietUs &&
      world.timeUs >= Math.max(meter.disturbedUs, scheduledUs()) + restUs
    );
  };
  const poll = (): void => {
    const leaders = world.members.filter(({ state }) => state?.leadership !== undefined);
    const isQuiet = isAtRest() && !leaders.some(awaitsStoreLimit);
    const limitsUs = isQuiet
      ? [endUs(), nextPlannedUs(world), ...leaders.map((one) => nextDownUs(one))]
      : [0];
    const us = 1000 * Math.floor((Math.min(...limitsUs) - LEAD_US - world.timeUs) / 1000);
    if (us < POLL_US) return later(world, POLL_US, "probe", poll);
    for (const leader of leaders)
      leader.state = withLongerSilences(leader.state!, nowMs(leader) - silentMs, us / 1000);
    skipped.push({ fromMs: (world.timeUs - world.trace.originUs) / 1000, lastsMs: us / 1000 });
    narrateNow(world, "phase", `${timeText(us / 1000)} of quiet time are skipped`);
    skip(world, us);
    // PD needs the reports of the regions to act on a store that is now down.
    later(world, LEAD_US + 3 * reportMs * 1000, "probe", poll);
  };
  const nowMs = ({ clock }: PlacementMachine): number => readClock(clock, world.timeUs).monotonicMs;
  const awaitsStoreLimit = (leader: PlacementMachine): boolean =>
    idMap
      .values(leader.state!.leadership!.scheduling.activity)
      .some(({ addAtMs, removeAtMs }) => Math.max(addAtMs, removeAtMs) > nowMs(leader));
  /** When the next silent store will count as down. */
  const nextDownUs = (leader: PlacementMachine): number => {
    const { catalog, leadership } = leader.state!;
    const downMs = settingsOf(leader.state!)["max-store-down-time"];
    const leftMs = catalog.stores
      .map(({ id }) => idMap.get(leadership!.lastContact, id)?.atMs ?? leadership!.sinceMs)
      .map((atMs) => nowMs(leader) - atMs)
      .flatMap((ms) => (ms > silentMs && ms < downMs ? downMs - ms : []));
    return world.timeUs + 1000 * Math.min(...leftMs);
  };
  later(world, POLL_US, "probe", poll);
  return skipped;
}

/** Whether the event belongs to the running of servers and clients, and so waits during a skip. */
function isRoutine({ timeUs }: World, event: WorldEvent, dueUs: number): boolean {
  if (event.type === "action") return event.name === "PD client timer";
  if (event.type === "wake" || event.type === "deadline" || event.type === "tick") return true;
  return event.type !== "start" && dueUs - timeUs < HELD_US;
}

/** When the next fault or step begins or ends. */
function nextPlannedUs(world: World): number {
  const { events, times } = world.queue;
  return events.reduce((us, event, i) => {
    const isPoll = event.type === "action" && POLLS.has(event.name);
    return isPoll || isRoutine(world, event, times[i]!) ? us : Math.min(us, times[i]!);
  }, Infinity);
}

/** Lets `us` pass without any node noticing. */
export function skip(world: World, us: number): void {
  reschedule(world.queue, (event, dueUs) => (isRoutine(world, event, dueUs) ? dueUs + us : dueUs));
  for (const { clock } of world.servers) {
    suspend(clock, world.timeUs, us);
    stepWall(clock, -us);
  }
  clientState(world).skippedUs += us;
  world.timeUs += us;
}

/** The stores that were last heard before `beforeMs` have been silent for `ms` longer. */
function withLongerSilences(state: PlacementState, beforeMs: number, ms: number): PlacementState {
  const leadership = state.leadership!;
  let { lastContact } = leadership;
  for (const [id, contact] of idMap.entries(leadership.lastContact)) {
    if (contact.atMs < beforeMs)
      lastContact = idMap.set(lastContact, id, { ...contact, atMs: contact.atMs - ms });
  }
  // The cached view has the time at which a store's health changes next.
  const scheduling = { ...leadership.scheduling, view: undefined };
  const sinceMs = leadership.sinceMs - ms;
  return { ...state, leadership: { ...leadership, lastContact, scheduling, sinceMs } };
}
