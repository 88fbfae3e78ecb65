/** Does to the world what an action says, by the same functions as the fault injector's. */
import { unreachable } from "../../../engine/base/assert.ts";
import { freezeWall, setDrift, stepWall, thawWall } from "../../clock/clock.ts";
import { HEALTHY_DISK } from "../../disk/model.ts";
import { linksCalled, machineCalled } from "../../cluster/targets.ts";
import { isAlive } from "../../kernel/inbox.ts";
import { crash, pause, resume, startLater } from "../../kernel/machines/process.ts";
import type { Machine, World } from "../../kernel/world.ts";
import { cut, healNetwork, isCut, mend } from "../../network/network.ts";
import type { Link } from "../../network/topology.ts";
import type { UserAction, Operation } from "./user-action.ts";

/**
 * False where the action makes no sense at that moment, and nothing was done: a crash of what is
 * down, a cut of what is cut.
 */
export function perform(world: World, userAction: Exclude<UserAction, Operation>): boolean {
  switch (userAction.type) {
    case "cut": {
      const links = linksThat(world, userAction.links, false);
      cut(world.network, links);
      return links.length > 0;
    }
    case "mend": {
      const links = linksThat(world, userAction.links, true);
      mend(world.network, links);
      return links.length > 0;
    }
    case "heal":
      healAll(world);
      return true;
    default: {
      const machine = machineCalled(world, userAction.machine);
      if (machine === undefined || !makesSense(machine, userAction)) return false;
      performOn(world, machine, userAction);
      return true;
    }
  }
}

type UserActionOnOne = Extract<UserAction, { readonly machine: string }>;

function makesSense(machine: Machine, userAction: UserActionOnOne): boolean {
  const { status, clock, disk } = machine;
  switch (userAction.type) {
    case "crash":
      return isAlive(machine);
    case "start":
      return status === "down";
    case "pause":
      return status === "up";
    case "resume":
      return status === "paused";
    case "clock_drift":
      return clock.driftMillionths !== userAction.millionths;
    case "clock_step":
      return userAction.us !== 0;
    case "clock_freeze":
      return clock.frozenWallUs === undefined;
    case "clock_thaw":
      return clock.frozenWallUs !== undefined;
    case "slow_disk":
      return disk.model.slowdown !== userAction.times;
    case "failing_sync":
    case "full_disk":
    case "mend_disk":
      return true;
    default:
      return unreachable(userAction);
  }
}

/** The links that are cut, or that are not. */
const linksThat = (
  world: World,
  links: Extract<UserAction, { type: "cut" }>["links"],
  cutNow: boolean,
): Link[] =>
  linksCalled(world, links).filter(([from, to]) => isCut(world.network, from, to) === cutNow);

function performOn(world: World, machine: Machine, userAction: UserActionOnOne): void {
  const { clock, disk } = machine;
  switch (userAction.type) {
    case "crash":
      crash(world, machine, userAction.power ? "power" : "process");
      return;
    case "start":
      startLater(world, machine, 0);
      return;
    case "pause":
      pause(machine);
      return;
    case "resume":
      resume(world, machine);
      return;
    case "clock_drift":
      setDrift(clock, world.timeUs, userAction.millionths);
      return;
    case "clock_step":
      stepWall(clock, userAction.us);
      return;
    case "clock_freeze":
      freezeWall(clock, world.timeUs);
      return;
    case "clock_thaw":
      thawWall(clock, world.timeUs, false);
      return;
    case "slow_disk":
      disk.become({ ...disk.model, slowdown: userAction.times });
      return;
    case "failing_sync":
      disk.failSyncs(1);
      return;
    case "full_disk":
      disk.become({ ...disk.model, capacityBytes: disk.usedBytes });
      return;
    case "mend_disk":
      mendDisk(machine);
      return;
    default:
      unreachable(userAction);
  }
}

function mendDisk({ disk }: Machine): void {
  disk.become(HEALTHY_DISK);
  disk.straighten();
}

/** The network stays what it is by nature: only what somebody did to it is taken back. */
function healAll(world: World): void {
  healNetwork(world.network, world.network.profile);
  for (const machine of world.servers) {
    mendDisk(machine);
    thawWall(machine.clock, world.timeUs, false);
    setDrift(machine.clock, world.timeUs, 0);
    resume(world, machine);
    if (machine.status === "down") startLater(world, machine, 0);
  }
}
