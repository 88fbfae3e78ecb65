/**
 * A fault event is one occurrence of a fault as plain data: its target and parameters. It is drawn
 * from the current world or read from a schedule. Injecting it does nothing if the target no longer
 * exists.
 */
import type { TimedFault } from "../scenario.ts";
import type { World } from "../kernel/world.ts";
import type { Random } from "../random.ts";
import { unreachable } from "../../engine/base/assert.ts";
import { noteFault } from "../timeline/fault.ts";
import { narrate } from "../trace/trace.ts";
import {
  type StagedIsolation,
  isolateLeaderInStages,
  drawStagedIsolation,
} from "./staged-isolation.ts";
import { type ClockFaultEvent, disturbClock, drawClock } from "./clocks.ts";
import { type DiskFaultEvent, disturbDisk, drawDisk } from "./disks.ts";
import { drawHold, drawTransactionalHold, hold, type HoldFaultEvent } from "./holds.ts";
import { later } from "../cluster/later.ts";
import {
  drain,
  drawDrain,
  drawRearrangement,
  drawTransfer,
  type Order,
  rearrange,
  transfer,
} from "./orders.ts";
import {
  type CutFaultEvent,
  type ClogFaultEvent,
  clogLinks,
  cutLinks,
  drawClog,
  drawPartition,
} from "./partitions.ts";
import {
  blackOut,
  crashClient,
  crashOne,
  drawBlackout,
  drawCrash,
  drawCrashedClient,
  drawPause,
  drawPausedClient,
  pauseClient,
  pauseOne,
  type ProcessFaultEvent,
} from "./processes.ts";
import {
  drawFlapping,
  drawSwizzle,
  flap,
  type Flapping,
  swizzle,
  type Swizzle,
} from "./flapping.ts";
import { drawMemberWipe, type MemberWipe, wipeMember } from "./lost-members.ts";
import { drawRack, type RackFaultEvent, failRack } from "./racks.ts";
import { drawReconfiguration, reconfigure, type Reconfiguration } from "./reconfigure.ts";
import { damage, type DamageFaultEvent, drawDamage } from "./rot.ts";
import { drawTrap, layTrap, type TrapFaultEvent } from "./traps.ts";
import { drawLogRot, type LogRot, rotLog } from "./log-rot.ts";
import { drawWipe, type Wipe, wipe } from "./wipes.ts";
import { wordsOf } from "./words.ts";
import { drawMerge, type MergeOrder, orderMerge } from "./merges.ts";
import { drawUpgrade, type Upgrade, upgrade } from "./upgrade.ts";
import { drawLaggingLeader, type LaggingLeader, lagLeader } from "./lagging-leaders.ts";
import { drawOverload, type Overload, overload } from "./overload.ts";
import { drawRetry, type Retry, startRetry } from "./retries.ts";
import { drawSlowCpu, type SlowCpu, slowCpus } from "./processors.ts";
import type { InjectedFault } from "./definition.ts";

export type FaultEvent =
  | LaggingLeader
  | Overload
  | Retry
  | SlowCpu
  | CutFaultEvent
  | ClogFaultEvent
  | HoldFaultEvent
  | ProcessFaultEvent
  | StagedIsolation
  | Order
  | MergeOrder
  | ClockFaultEvent
  | DiskFaultEvent
  | DamageFaultEvent
  | Wipe
  | MemberWipe
  | Upgrade
  | LogRot
  | Flapping
  | Swizzle
  | RackFaultEvent
  | TrapFaultEvent
  | Reconfiguration;

/** Draws a target and parameters; undefined if there is no target. */
export function drawFaultEvent(
  world: World,
  fault: TimedFault,
  lastsUs: number,
  random: Random,
): FaultEvent | undefined {
  switch (fault.type) {
    case "partition":
    case "links":
      return drawPartition(world, fault, random);
    case "clog":
      return drawClog(world, fault.among, lastsUs, random);
    case "flap":
      return drawFlapping(world, fault.among, random);
    case "swizzle":
      return drawSwizzle(world, fault.among, lastsUs, random);
    case "rack":
      return drawRack(world, random);
    case "trap":
      return drawTrap(world, fault.of, random);
    case "reconfigure":
      return drawReconfiguration(world, fault.of, random);
    case "hold":
      return drawHold(world, fault, random);
    case "hold_transactions":
      return drawTransactionalHold(fault, random);
    case "crash":
      return drawCrash(world, fault, random);
    case "wipe":
      return drawWipe(world, fault.regardless, random);
    case "wipe_member":
      return drawMemberWipe(world, random);
    case "upgrade":
      return drawUpgrade(world, random);
    case "log_rot":
      return drawLogRot(world, random);
    case "blackout":
      return drawBlackout(world, lastsUs, random);
    case "betray":
      return drawStagedIsolation(world, random);
    case "pause":
      return drawPause(world, fault.of, random);
    case "pause_client":
      return drawPausedClient(world, random);
    case "crash_client":
      return drawCrashedClient(world, random);
    case "transfer_leader":
      return drawTransfer(world, random);
    case "rearrange_region":
      return drawRearrangement(world, random);
    case "merge_region":
      return drawMerge(world, random);
    case "drain_store":
      return drawDrain(world, random);
    case "clock_drift":
    case "clock_step":
    case "clock_freeze":
      return drawClock(world, fault.type, random);
    case "slow_disk":
    case "sticking_disk":
    case "failing_disk":
    case "full_disk":
      return drawDisk(world, fault, random);
    case "lagging_leader":
      return drawLaggingLeader(world, random);
    case "overload":
      return drawOverload(random);
    case "retry":
      return drawRetry(world, fault.operation, random);
    case "slow_cpu":
      return drawSlowCpu(world, random);
    case "damage":
      return drawDamage(world, fault.kinds, fault.regardless ?? false, random);
    default:
      return unreachable(fault);
  }
}

/**
 * Injects and logs a fault event, and schedules its end. `name` identifies the decision. Returns
 * false if it had no target.
 */
export function injectFault(
  world: World,
  name: string,
  faultEvent: FaultEvent,
  lastsUs: number,
): boolean {
  const { timeUs, trace } = world;
  const struck = affectedBy(world, faultEvent, lastsUs);
  if (struck === undefined) return false;
  const text = wordsOf(faultEvent, lastsUs);
  narrate(trace, timeUs, "fault", text);
  noteFault(world, faultEvent.type, text, lastsUs);
  if (struck.end !== undefined) later(world, lastsUs, `end of ${faultEvent.type}`, struck.end);
  world.decisions.decisionLog?.strikes.push({ name, atUs: timeUs, lastsUs, strike: faultEvent });
  return true;
}

function affectedBy(
  world: World,
  faultEvent: FaultEvent,
  lastsUs: number,
): InjectedFault | undefined {
  switch (faultEvent.type) {
    case "cut":
      return cutLinks(world, faultEvent);
    case "clog":
      return clogLinks(world, faultEvent);
    case "flap":
      return flap(world, faultEvent, lastsUs);
    case "swizzle":
      return swizzle(world, faultEvent);
    case "rack":
      return failRack(world, faultEvent, lastsUs);
    case "trap":
      return layTrap(world, faultEvent);
    case "reconfigure":
      return reconfigure(world, faultEvent, lastsUs);
    case "hold":
      return hold(world, faultEvent);
    case "crash":
      return crashOne(world, faultEvent, lastsUs);
    case "wipe":
      return wipe(world, faultEvent, lastsUs);
    case "wipe_member":
      return wipeMember(world, faultEvent, lastsUs);
    case "upgrade":
      return upgrade(world, faultEvent, lastsUs);
    case "log_rot":
      return rotLog(world, faultEvent, lastsUs);
    case "blackout":
      return blackOut(world, faultEvent);
    case "pause":
      return pauseOne(world, faultEvent);
    case "pause_client":
      return pauseClient(world, faultEvent, lastsUs);
    case "crash_client":
      return crashClient(world, faultEvent, lastsUs);
    case "betray":
      return isolateLeaderInStages(world, faultEvent, lastsUs);
    case "transfer_region":
    case "transfer_placement":
      return transfer(world, faultEvent);
    case "rearrange_region":
      return rearrange(world, faultEvent);
    case "merge_region":
      return orderMerge(world, faultEvent);
    case "drain_store":
      return drain(world, faultEvent);
    case "clock_drift":
    case "clock_step":
    case "clock_freeze":
      return disturbClock(world, faultEvent);
    case "slow_disk":
    case "sticking_disk":
    case "failing_disk":
    case "failing_sync":
    case "refusing_disk":
    case "full_disk":
      return disturbDisk(world, faultEvent);
    case "lagging_leader":
      return lagLeader(world, faultEvent);
    case "overload":
      return overload(world, faultEvent);
    case "retry":
      return startRetry(world, faultEvent);
    case "slow_cpu":
      return slowCpus(world, faultEvent);
    case "rot":
    case "bad_sector":
    case "stray_write":
      return damage(world, faultEvent);
    default:
      return unreachable(faultEvent);
  }
}
