/**
 * A client that splits regions: it asks the leader of a region to split at one of the keys that the
 * other workloads use.
 */
import type { Key } from "../../engine/base/bytes.ts";
import type { Client, Outcome } from "../kernel/world.ts";
import { SplitRegionRequest } from "../../engine/protocol/gen/kvrpcpb.ts";
import { decide } from "../base/decisions/choices.ts";
import { firstGuess, type Operation } from "./operations.ts";
import { below, type Random } from "../base/random.ts";
import { narrate } from "../base/trace/trace.ts";
import { countOutcome } from "../checkers/history.ts";
import { pacingOf } from "./pacing.ts";
import { begin, onAnswer, onPause, sessionOf } from "./session.ts";
import type { ClientContext, WorkloadDefinition } from "./definition.ts";
import type { ProtocolParams } from "./protocol/connection.ts";
import { clientState } from "../cluster/client-state.ts";
import { THINK_US, transactionalSplitter } from "./transactional-splitter.ts";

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
    const { world, node, name } = context;
    const { splits = 0 } = context.workload;
    const clients = clientState(world);
    const { transactionalKeys } = clients;
    const draw = transactionalKeys ?? ((random) => rawSplitKey(random, world.knobs.slots));
    clients.splitKeys = { draw, isRaw: transactionalKeys === undefined };
    return clients.splitKeys.isRaw
      ? splitClient(context, splits)
      : transactionalSplitter(world, node, name, splits, draw);
  },
  // More likely, because merges, balancing and two-phase commit need several regions.
  features: { splits: { chance: 800_000, disable: { splits: 0 }, happened: /^split$/ } },
};

function splitClient({ world, node, name }: ClientContext, most: number): Client {
  let done = 0;
  const split = ({ random, way }: Operation): void => {
    const key = decide(
      random,
      "key",
      rawSplitKey(random, world.knobs.slots),
      (said) => said !== "",
    );
    begin(session, way, {
      key,
      writes: true,
      anyReplica: false,
      prepare: (region, context) =>
        region.startKey === key
          ? undefined
          : {
              method: "SplitRegion",
              request: SplitRegionRequest.make({ context, splitKeys: [key], isRawKv: true }),
            },
      done(result) {
        countOutcome(world, name, "split", result.type === "reply" ? "ok" : result.type);
        if (result.type === "reply") {
          done += 1;
          narrate(world.trace, world.timeUs, "cluster", `a region is split at ${key}`);
        }
        if (done < most) pacing.rest();
      },
    });
  };
  const pacing = pacingOf(world, () => client, THINK_US, split);
  const client: Client = {
    node,
    name,
    leader: firstGuess(world, name),
    start: pacing.rest,
    wake: (tag) => {
      if (!onPause(session, tag)) pacing.wake(tag);
    },
    answered: (tag: number, outcome: Outcome) => void onAnswer(session, tag, outcome),
  };
  const session = sessionOf(world, () => client);
  return client;
}
