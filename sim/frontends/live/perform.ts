/** Does to the world what an action says, by the same functions as the fault injector's. */
import { unreachable } from "../../../engine/base/assert.ts";
import { correctWall, freezeWall, setDrift, stepWall, thawWall } from "../../clock/clock.ts";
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
      const act = machine && actionOn(world, machine, userAction);
      if (act) act();
      return Boolean(act);
    }
  }
}

/** What carries the action out; false where it makes no sense. */
function actionOn(
  world: World,
  machine: Machine,
  action: Extract<UserAction, { readonly machine: string }>,
): (() => void) | false {
  const [{ status, clock, disk }, { timeUs }] = [machine, world];
  switch (action.type) {
    case "crash":
      return isAlive(machine) && (() => crash(world, machine, action.power ? "power" : "process"));
    case "start":
      return status === "down" && (() => startLater(world, machine, 0));
    case "pause":
      return status === "up" && (() => pause(machine));
    case "resume":
      return status === "paused" && (() => resume(world, machine));
    case "clock_drift": {
      const { millionths } = action;
      return clock.driftMillionths !== millionths && (() => setDrift(clock, timeUs, millionths));
    }
    case "clock_step":
      return action.us !== 0 && (() => stepWall(clock, action.us));
    case "clock_freeze":
      return clock.frozenWallUs === undefined && (() => freezeWall(clock, timeUs));
    case "clock_thaw":
      return clock.frozenWallUs !== undefined && (() => thawWall(clock, timeUs, false));
    case "slow_disk": {
      const slowdown = action.times;
      return disk.model.slowdown !== slowdown && (() => disk.become({ ...disk.model, slowdown }));
    }
    case "failing_sync":
      return () => disk.failSyncs(1);
    case "full_disk":
      return () => disk.become({ ...disk.model, capacityBytes: disk.usedBytes });
    case "mend_disk":
      return () => mendDisk(machine);
    default:
      return unreachable(action);
  }
}

/** The links that are cut, or that are not. */
const linksThat = (
  world: World,
  links: Extract<UserAction, { type: "cut" }>["links"],
  cutNow: boolean,
): Link[] =>
  linksCalled(world, links).filter(([from, to]) => isCut(world.network, from, to) === cutNow);

function mendDisk({ disk }: Machine): void {
  disk.become(HEALTHY_DISK);
  disk.straighten();
  disk.failSyncs(0);
}

/** The network stays what it is by nature: only what somebody did to it is taken back. */
function healAll(world: World): void {
  healNetwork(world.network, world.network.profile);
  for (const machine of world.servers) {
    mendDisk(machine);
    correctWall(machine.clock, world.timeUs);
    setDrift(machine.clock, world.timeUs, 0);
    resume(world, machine);
    if (machine.status === "down") startLater(world, machine, 0);
  }
}
