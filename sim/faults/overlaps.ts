/**
 * Keeps a merge, a snapshot and the resolution of locks open at once, and lets them end in any
 * order. It injects events of other faults, so a schedule shrinks to those that it needs.
 */
import { drawsOf } from "../base/decisions/decisions.ts";
import { between, pick } from "../base/random.ts";
import { replicaIn } from "../checkers/published-step.ts";
import { later } from "../cluster/later.ts";
import type { TriggeredFault } from "./definition.ts";
import { drawMerge } from "./merges.ts";
import { drawMove } from "./retries.ts";

/** One type of each row is held. Late commits leave the locks that others resolve. */
const HELD: readonly (readonly [millionths: number, types: readonly string[]])[] = [
  [1_000_000, ["merge_ready"]],
  [1_000_000, ["snapshot_chunk", "snapshot_ack"]],
  [500_000, ["call KvCommit"]],
  [500_000, ["call KvResolveLock", "answer KvCheckTxnStatus", "timeout_now"]],
];

const TRIES = Array.from({ length: 8 });

export const OVERLAP: TriggeredFault<{ readonly type: "overlap" }> = {
  types: ["overlap"],
  start(world, { every, lasts }, { name, isSuspended, inject }) {
    const plan = (nth: number): void => {
      const decision = `${name}/${nth}`;
      const random = drawsOf(world.decisions, decision);
      later(world, 1000 * between(random, ...every), "overlap", () => {
        plan(nth + 1);
        if (isSuspended()) return;
        for (const [i, [millionths, types]] of HELD.entries()) {
          const highUs = 1000 * between(random, ...lasts);
          const delay = { type: "uniform", lowUs: highUs >> 1, highUs } as const;
          const messageType = pick(random, types);
          const hold = {
            type: "hold",
            messageType,
            millionths,
            delay,
            maxCopies: 2,
            repeatsCalls: false,
          };
          inject(`${decision}/${i}`, hold, highUs);
        }
        // A merge of regions on different stores would wait for the snapshots that are held.
        const storesOf = (region: number): string =>
          String(world.stores.map(({ state }) => state && replicaIn(state, region) !== undefined));
        const merge = TRIES.map(() => drawMerge(world, random)).find(
          (one) => one && storesOf(one.source) === storesOf(one.target),
        );
        const move = TRIES.map(() => drawMove(world, random)).find(
          (one) => one && one.region !== merge?.source && one.region !== merge?.target,
        );
        for (const event of [move && { type: "rearrange_region", ...move, learners: [] }, merge])
          if (event !== undefined) inject(`${decision}/${event.type}`, event, 1000);
      });
    };
    plan(1);
  },
};
