/**
 * Stalls leader transfers. The target pauses until the leader aborts the transfer and uses its
 * lease again. When the target resumes, the leader usually pauses and learns of the election late.
 */
import type { Machine, World } from "../kernel/world.ts";
import type { Fault } from "../scenario.ts";
import { drawsOf } from "../decisions/decisions.ts";
import { isAlive } from "../kernel/inbox.ts";
import { between, chance, type Random } from "../random.ts";
import { later } from "../cluster/later.ts";
import { injectFault } from "./fault-event.ts";
import { isSuspended } from "./suspension.ts";

type TransferStall = Extract<Fault, { type: "detain" }>;

/** The leader's pause starts shortly before the target resumes. */
const BEFORE_MS = { least: 1, most: 200 };
const AFTER_MS = { least: 10, most: 1000 };

/** Starts pausing the targets of leader transfers. */
export function watchTransferees(world: World, fault: TransferStall, name: string): void {
  /** Transfers per target machine. */
  const told = new Map<Machine, number>();
  world.successorWatchers.push((leader, successor) => {
    if (isSuspended(world, fault)) return;
    const nth = (told.get(successor) ?? 0) + 1;
    told.set(successor, nth);
    const decision = `${name}/${successor.name}/${nth}`;
    const random = drawsOf(world.decisions, decision);
    const delayUs = between(random, fault.every[0], fault.every[1]) * 1000;
    later(world, delayUs, "detention", () =>
      stallTransfers(world, fault, decision, leader, successor, random),
    );
  });
}

function stallTransfers(
  world: World,
  { lasts }: TransferStall,
  decision: string,
  leader: Machine,
  successor: Machine,
  random: Random,
): void {
  if (!isAlive(successor) || world.phase !== "safety") return;
  const lastsUs = between(random, lasts[0], lasts[1]) * 1000;
  const beforeUs = between(random, BEFORE_MS.least, BEFORE_MS.most) * 1000;
  const afterUs = between(random, AFTER_MS.least, AFTER_MS.most) * 1000;
  const alsoLeader = chance(random, 800_000);
  if (
    !injectFault(world, decision, { type: "pause", machine: successor.name }, lastsUs) ||
    !alsoLeader
  )
    return;
  later(world, Math.max(0, lastsUs - beforeUs), "detention of the leader", () => {
    if (!isAlive(leader)) return;
    const faultEvent = { type: "pause", machine: leader.name } as const;
    injectFault(world, `${decision}/leader`, faultEvent, beforeUs + afterUs);
  });
}
