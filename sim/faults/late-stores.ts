/**
 * A whole cluster stops once, and its stores return long after the placement driver. Meanwhile
 * PD's new leader knows the regions, but no store that runs.
 */
import { drawsOf } from "../base/decisions/decisions.ts";
import { below, between, pick } from "../base/random.ts";
import { later } from "../cluster/later.ts";
import type { TriggeredFault } from "./definition.ts";
import type { Crash } from "./processes.ts";

/** The Rust client gives up a lookup after 4 s without PD, and then a timestamp after 4 more. */
const MEMBERS_DOWN_MS = [100, 100, 6500];

export const LATE_STORES: TriggeredFault<{ readonly type: "late_stores" }> = {
  types: ["late_stores"],
  start(world, { every, lasts }, { name, inject }) {
    const random = drawsOf(world.decisions, `${name}/1`);
    const startMs = between(random, ...every);
    let count = 0;
    const crash = (machine: string, atMs: number, downMs: number): void => {
      const id = `${name}/crash ${count++}`;
      const event: Crash = { type: "crash", machine, power: false };
      later(world, atMs * 1000, "late stores", () => inject(id, event, downMs * 1000));
    };
    for (const store of world.stores) crash(store.name, startMs, between(random, ...lasts));
    // In half of the runs a second leader finds the same silent stores.
    const restartsMs = below(random, 2) === 0 ? [0] : [0, between(random, 3000, lasts[0])];
    const downMs = pick(random, MEMBERS_DOWN_MS);
    // One of several members may stay, without a quorum.
    const stopped = world.members.slice(world.members.length > 1 ? below(random, 2) : 0);
    for (const afterMs of restartsMs)
      for (const member of stopped)
        crash(member.name, startMs + (afterMs && afterMs + downMs), downMs);
  },
};
