/**
 * Faults of disks, within what the engine promises to survive: slow ones; operations that are
 * stuck or hang; syncs that fail, after which the unsynced part is any mix of old and new; no space
 * left. A store whose log could not be written stops; whoever starts it again finds the disk
 * repaired, or stops again.
 */
import { type DiskModel, HEALTHY_DISK } from "../disk/model.ts";
import type { Machine } from "../kernel/world.ts";
import { unreachable } from "../../engine/base/assert.ts";
import { between, chance, pick } from "../base/random.ts";
import { machineCalled } from "../cluster/targets.ts";
import { holdDisk } from "./held-faults.ts";
import { type Holdable, type InjectedFault, type TimedFault, lasting } from "./definition.ts";
import { seconds } from "../base/trace/trace.ts";

/** The target: a random server each time, or always the first store. */
export type Disks = "any" | "one";

export type DiskFaultEvent = { readonly machine: string } & (
  | ({ readonly type: "slow_disk"; readonly times: number } & Holdable)
  | { readonly type: "sticking_disk"; readonly stuckUs: number; readonly percent: number }
  | { readonly type: "hung_disk"; readonly hangs: "reads" | "writes" | "reads and writes" }
  /** The next sync fails, and no other. */
  | { readonly type: "failing_sync" }
  | { readonly type: "failing_disk"; readonly percent: number }
  /** There is no room, whatever is asked for, in so many of a hundred operations. */
  | { readonly type: "refusing_disk"; readonly percent: number }
  | ({ readonly type: "full_disk"; readonly roomBytes: number } & Holdable)
);

type DiskSpec =
  | { readonly type: "slow_disk"; readonly of: Disks; readonly times: readonly number[] }
  | {
      readonly type: "sticking_disk" | "hung_disk" | "failing_disk" | "full_disk";
      readonly of: Disks;
    };

export const DISK: TimedFault<DiskSpec, DiskFaultEvent> = {
  types: ["slow_disk", "sticking_disk", "hung_disk", "failing_disk", "full_disk"],
  events: {
    slow_disk: { machine: "text", times: "number", held: "optional flag" },
    sticking_disk: { machine: "text", stuckUs: "number", percent: "number" },
    hung_disk: { machine: "text", hangs: "text" },
    failing_sync: { machine: "text" },
    failing_disk: { machine: "text", percent: "number" },
    refusing_disk: { machine: "text", percent: "number" },
    full_disk: { machine: "text", roomBytes: "number", held: "optional flag" },
  },
  draw(world, random, fault) {
    const machine = (fault.of === "one" ? world.stores[0] : pick(random, world.servers))?.name;
    if (machine === undefined) return undefined;
    switch (fault.type) {
      case "slow_disk":
        return { type: "slow_disk", machine, times: pick(random, fault.times) };
      case "sticking_disk": {
        const stuckUs = between(random, 20, 3000) * 1000;
        return { type: "sticking_disk", machine, stuckUs, percent: pick(random, [0.1, 1, 10]) };
      }
      case "hung_disk": {
        const hangs = pick(random, ["reads", "writes", "reads and writes"] as const);
        return { type: "hung_disk", machine, hangs };
      }
      case "failing_disk":
        if (chance(random, 250_000)) return { type: "failing_sync", machine };
        return { type: "failing_disk", machine, percent: pick(random, [1, 10, 100]) };
      case "full_disk": {
        if (chance(random, 250_000)) {
          return { type: "refusing_disk", machine, percent: pick(random, [1, 20]) };
        }
        const rooms = [0, between(random, 0, 20_000), between(random, 0, 200_000)];
        return { type: "full_disk", machine, roomBytes: pick(random, rooms) };
      }
      default:
        return unreachable(fault);
    }
  },
  inject(world, faultEvent, lastsUs) {
    const machine = machineCalled(world, faultEvent.machine);
    if (machine === undefined) return undefined;
    const { disk } = machine;
    const limit = ({ held }: Holdable, change: Partial<DiskModel>): InjectedFault =>
      held === true ? holdDisk(world, machine, change, lastsUs) : changeDisk(machine, change);
    switch (faultEvent.type) {
      case "slow_disk":
        return limit(faultEvent, { slowdown: faultEvent.times });
      case "sticking_disk":
        return changeDisk(machine, {
          sticking: faultEvent.percent / 100,
          stuckUs: faultEvent.stuckUs,
        });
      case "hung_disk":
        return changeDisk(machine, {
          ...(faultEvent.hangs !== "writes" && { readsHangUntilUs: world.timeUs + lastsUs }),
          ...(faultEvent.hangs !== "reads" && { writesHangUntilUs: world.timeUs + lastsUs }),
        });
      case "failing_sync":
        disk.failSyncs(1);
        return { end: undefined };
      case "failing_disk": {
        const { percent } = faultEvent;
        return changeDisk(machine, { syncFailure: percent / 100, writeFailure: percent / 1000 });
      }
      case "refusing_disk":
        return changeDisk(machine, { spaceFailure: faultEvent.percent / 100 });
      case "full_disk":
        return limit(faultEvent, { capacityBytes: disk.usedBytes + faultEvent.roomBytes });
      default:
        return unreachable(faultEvent);
    }
  },
  describe(event, lastsUs) {
    switch (event.type) {
      case "slow_disk":
        return `the disk of ${event.machine} is ${event.times} times slower ${lasting(lastsUs)}`;
      case "sticking_disk": {
        const stuck = `${seconds(event.stuckUs)} in ${event.percent} % of its operations`;
        return `the disk of ${event.machine} is stuck for ${stuck} ${lasting(lastsUs)}`;
      }
      case "hung_disk":
        return `${event.hangs} hang on the disk of ${event.machine} ${lasting(lastsUs)}`;
      case "failing_sync":
        return `the disk of ${event.machine} fails its next sync`;
      case "failing_disk":
        return `the disk of ${event.machine} fails ${event.percent} % of its syncs ${lasting(lastsUs)}`;
      case "refusing_disk":
        return `the disk of ${event.machine} has no room for ${event.percent} % of operations ${lasting(lastsUs)}`;
      case "full_disk":
        return `the disk of ${event.machine} has room for ${event.roomBytes} bytes ${lasting(lastsUs)}`;
      default:
        return unreachable(event);
    }
  },
};

/** The disk is like this until the fault ends. Other faults of the same disk stay as they are. */
function changeDisk({ disk }: Machine, change: Partial<DiskModel>): InjectedFault {
  disk.become({ ...disk.model, ...change });
  const end = (): void => {
    const healthy = Object.entries(HEALTHY_DISK).filter(([property]) => property in change);
    disk.become({ ...disk.model, ...Object.fromEntries(healthy) });
  };
  return { end };
}
