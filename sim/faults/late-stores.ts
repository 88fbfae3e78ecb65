/**
 * A whole cluster stops once, and its stores return long after the placement driver. Meanwhile
 * PD's new leader knows the regions, but no store that runs.
 */
import { drawsOf } from "../base/decisions/decisions.ts";
import { below, between } from "../base/random.ts";
import { later } from "../cluster/later.ts";
import type { TriggeredFault } from "./definition.ts";
import type { Crash } from "./processes.ts";

const MEMBERS_DOWN_MS = 100;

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
    for (const afterMs of restartsMs)
      for (const member of world.members) crash(member.name, startMs + afterMs, MEMBERS_DOWN_MS);
  },
};
