/**
 * A client that splits regions: it asks the leader of a region to split at one of the keys that the
 * other workloads use.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { decide } from "../base/decisions/choices.ts";
import { below, type Random } from "../base/random.ts";
import { narrateNow } from "../base/trace/trace.ts";
import { countOutcome } from "../checkers/history.ts";
import { clientState } from "../cluster/client-state.ts";
import type { Client } from "../kernel/world.ts";
import { asyncClient } from "./async-client.ts";
import { attempt, callOf, splitAt } from "./calls.ts";
import type { ClientContext, WorkloadDefinition } from "./definition.ts";
import { libraryOf } from "./library.ts";
import type { ProtocolParams } from "./protocol/connection.ts";
import { sessionClient } from "./session.ts";

function rawSplitKey(random: Random, slots: number): Key {
  const slot = String(below(random, slots)).padStart(3, "0");
  return (below(random, 5) === 0 ? `s/client${below(random, 9)}` : `r${slot}/`) as Key;
}

/** `splits` is the most in a run. */
export const SPLITS: WorkloadDefinition<ProtocolParams> = {
  // Rounds that check the timing of replies, or may be in a keyspace, make their own splits.
  count: ({ splits = 0, protocol }) =>
    Number(splits > 0 && protocol !== "scheduler" && protocol !== "features"),
  client(context) {
    const { world } = context;
    const { splits = 0 } = context.workload;
    const clients = clientState(world);
    const { transactionalKeys } = clients;
    const draw = transactionalKeys ?? ((random) => rawSplitKey(random, world.knobs.slots));
    clients.splitKeys = { draw, isRaw: transactionalKeys === undefined };
    return clients.splitKeys.isRaw
      ? rawSplitter({ ...context, thinkUs: THINK_US }, splits)
      : transactionalSplitter(context, splits, draw);
  },
  // More likely, because merges, balancing and two-phase commit need several regions.
  features: { splits: { chance: 800_000, disable: { splits: 0 }, happened: /^split$/ } },
};

function rawSplitter(context: ClientContext, most: number): Client {
  const { world, name } = context;
  let done = 0;
  return sessionClient(context, function* (session, { random, way }) {
    const key = decide(
      random,
      "key",
      rawSplitKey(random, world.knobs.slots),
      (said) => said !== "",
    );
    const fields = { splitKeys: [key], isRawKv: true };
    const { type } = yield* session.send(way, {
      key,
      writes: true,
      prepare: (request, { startKey }) =>
        startKey === key ? undefined : callOf("SplitRegion", request, fields),
    });
    countOutcome(world, name, "split", type);
    if (type !== "ok") return true;
    narrateNow(world, "cluster", `a region is split at ${key}`);
    return (done += 1) < most;
  });
}

/** Between two splits, on average. */
const THINK_US = 1_500_000;

/** Splits at most `most` times, at keys that `draw` gives. */
export function transactionalSplitter(
  { world, node, name }: ClientContext,
  most: number,
  draw: (random: Random) => Key,
): Client {
  let done = 0;
  return asyncClient(world, node, name, async (ports, operate) => {
    const { cluster } = libraryOf(world, ports);
    await operate(THINK_US, async (random) => {
      if (done >= most) return;
      const key = decide(random, "key", draw(random), (said) => said !== "");
      if ((await attempt({ world, name }, "split", splitAt(cluster, key), "unknown")) !== "ok")
        return;
      done += 1;
      narrateNow(world, "cluster", `a region is split at ${key}`);
    });
  });
}
