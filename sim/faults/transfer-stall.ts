/**
 * Stalls leader transfers. The target pauses until the leader aborts the transfer and uses its
 * lease again. When the target resumes, the leader usually pauses and learns of the election late.
 */
import type { Machine } from "../kernel/world.ts";
import { drawsOf } from "../base/decisions/decisions.ts";
import { isAlive } from "../kernel/inbox.ts";
import { between, chance } from "../base/random.ts";
import { later } from "../cluster/later.ts";
import type { Pause } from "./processes.ts";
import type { TriggeredFault } from "./definition.ts";
import { on } from "../kernel/run-state.ts";
import { PEER_CHANGED } from "../checkers/group.ts";

/** The leader's pause starts shortly before the target resumes. */
const BEFORE_MS = { least: 1, most: 200 };
const AFTER_MS = { least: 10, most: 1000 };

export const TRANSFER_STALL: TriggeredFault<{ readonly type: "detain" }> = {
  types: ["detain"],
  start(world, fault, { name, isSuspended, inject }) {
    /** Transfers per target machine. */
    const counts = new Map<Machine, number>();
    on(world, PEER_CHANGED, (_, { members }, { machine: leader }, before, { transfer }) => {
      if (transfer === undefined || transfer === before?.transfer) return;
      const successor = members.get(transfer.to)?.machine;
      if (successor === undefined || isSuspended()) return;
      const nth = (counts.get(successor) ?? 0) + 1;
      counts.set(successor, nth);
      const decision = `${name}/${successor.name}/${nth}`;
      const random = drawsOf(world.decisions, decision);
      const delayUs = between(random, fault.every[0], fault.every[1]) * 1000;
      later(world, delayUs, "detention", () => {
        if (!isAlive(successor) || world.phase !== "safety") return;
        const lastsUs = between(random, ...fault.lasts) * 1000;
        const beforeUs = between(random, BEFORE_MS.least, BEFORE_MS.most) * 1000;
        const afterUs = between(random, AFTER_MS.least, AFTER_MS.most) * 1000;
        const alsoLeader = chance(random, 800_000);
        if (!inject(decision, pauseOf(successor), lastsUs) || !alsoLeader) return;
        later(world, Math.max(0, lastsUs - beforeUs), "detention of the leader", () => {
          if (!isAlive(leader)) return;
          inject(`${decision}/leader`, pauseOf(leader), beforeUs + afterUs);
        });
      });
    });
  },
};

const pauseOf = ({ name }: Machine): Pause => ({ type: "pause", machine: name });
