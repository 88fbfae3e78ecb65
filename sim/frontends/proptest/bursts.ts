/** Drawn faults are suspended when they have stalled a program, until it has made progress. */
import { seededDraws } from "../../base/decisions/decisions.ts";
import { pick } from "../../base/random.ts";
import { faultLimits } from "../../cluster/fault-limits.ts";
import { CALL_ENDED } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";

/** A burst ends after so many seconds with a lost call. The longest outlasts a call's timeout. */
const BURST_SECONDS: readonly number[] = [2, 2, 2, 2, 3, 3, 3, 5, 5, 20];
const REPLIES_BETWEEN_BURSTS = 100;

export function limitBursts(world: World): void {
  const random = seededDraws(world.decisions, "bursts");
  const { profile } = world.network;
  const limits = faultLimits(world);
  let [secondsLeft, repliesLeft, lastSecond] = [pick(random, BURST_SECONDS), 0, -1];
  on(world, CALL_ENDED, (_, { owner, to }, { type }) => {
    if (owner.type !== "client" || world.phase !== "safety") return;
    const second = Math.floor(world.timeUs / 1_000_000);
    if (repliesLeft > 0) {
      if (type !== "reply" || to.kind !== "store" || --repliesLeft > 0) return;
      secondsLeft = pick(random, BURST_SECONDS);
    } else {
      if (type !== "lost" || second === lastSecond) return;
      lastSecond = second;
      if (--secondsLeft > 0) return;
      repliesLeft = REPLIES_BETWEEN_BURSTS;
    }
    limits.allowedFaults = repliesLeft > 0 ? "none" : "all";
    world.network.profile = repliesLeft > 0 ? { ...profile, loss: 0 } : profile;
  });
}
