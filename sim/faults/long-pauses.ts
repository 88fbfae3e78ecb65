/**
 * One server or all of them are paused for up to five minutes, once in a run. That is cheap because
 * clients work only at both ends of the pause, and no other fault starts meanwhile.
 */
import { drawsOf } from "../base/decisions/decisions.ts";
import { below, between, pick, type Random } from "../base/random.ts";
import { historyOf } from "../checkers/history.ts";
import { faultLimits } from "../cluster/fault-limits.ts";
import { later } from "../cluster/later.ts";
import type { World } from "../kernel/world.ts";
import type { PausedClient } from "./clients.ts";
import type { Injector, TriggeredFault } from "./definition.ts";
import type { Pause } from "./processes.ts";

const LONGEST_US = 300_000_000;
/** For so long clients work at the start of the pause, before its end, and after it. */
const ACTIVE_US = 2_000_000;
/** The cluster has data first. */
const MIN_OPERATIONS = 20;
/** A busier run is left alone: its pause would cost as much as ten runs. */
const MAX_EVENTS_PER_MS = 3;

/** `lasts` is ignored, because short runs divide it. It needs a scenario with `bursts`. */
export const LONG_PAUSE: TriggeredFault<{ readonly type: "long_pause" }> = {
  types: ["long_pause"],
  start(world, { every }, injector) {
    const random = drawsOf(world.decisions, `${injector.name}/1`);
    const wait = (): void =>
      later(world, between(random, ...every) * 1000, "long_pause", () => {
        if (injector.isSuspended() || historyOf(world).succeeded < MIN_OPERATIONS) wait();
        else if (world.events < (MAX_EVENTS_PER_MS * world.timeUs) / 1000)
          pauseLong(world, random, injector);
      });
    wait();
  },
};

function pauseLong(world: World, random: Random, { name, inject }: Injector): void {
  const isAll = below(random, 2) === 0;
  // Servers that run cost time, even if they are idle.
  const lastsUs = LONGEST_US >> between(random, isAll ? 0 : 1, 4);
  faultLimits(world).quietUntilUs = world.timeUs + lastsUs + ACTIVE_US;
  const pause = (node: string, event: Pause | PausedClient, us: number): void =>
    void inject(`${name}/${node}`, event, us);
  for (const { name: machine } of isAll ? world.servers : [pick(random, world.servers)])
    pause(machine, { type: "pause", machine }, lastsUs);
  for (const { name: client } of world.clients) {
    // Some are paused as long as the server, in the middle of their operations.
    const activeUs = below(random, 4) === 0 ? 0 : ACTIVE_US;
    later(world, activeUs, "long_pause", () =>
      pause(client, { type: "pause_client", client }, lastsUs - 2 * activeUs),
    );
  }
}
