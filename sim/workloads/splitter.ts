/**
 * A client that splits regions: it asks the leader of a region to split at one of the keys that the
 * other workloads use.
 */
import type { Key } from "../../engine/base/bytes.ts";
import type { Client, Outcome, World } from "../kernel/world.ts";
import { SplitRegionRequest } from "../../engine/protocol/gen/kvrpcpb.ts";
import { decide } from "../decisions/choices.ts";
import { firstGuess, type Operation } from "./operations.ts";
import { below, type Random } from "../random.ts";
import { narrate } from "../trace/trace.ts";
import { countOutcome } from "../checkers/history.ts";
import { pacingOf } from "./pacing.ts";
import { begin, onAnswer, onPause, sessionOf } from "./session.ts";

export function rawSplitKey(random: Random, slots: number): Key {
  const slot = String(below(random, slots)).padStart(3, "0");
  return (below(random, 5) === 0 ? `s/client${below(random, 9)}` : `r${slot}/`) as Key;
}

export function splitClient(
  world: World,
  node: number,
  name: string,
  options: { readonly slots: number; readonly most: number; readonly thinkUs: number },
): Client {
  let done = 0;
  const split = ({ random, way }: Operation): void => {
    const key = decide(random, "key", rawSplitKey(random, options.slots), (said) => said !== "");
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
        if (done < options.most) pacing.rest();
      },
    });
  };
  const pacing = pacingOf(world, () => client, options.thinkUs, split);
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
