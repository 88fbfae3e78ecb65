/** Has regions split between the keys of transactions. */
import type { Key } from "../../engine/base/bytes.ts";
import { decide } from "../base/decisions/choices.ts";
import type { Random } from "../base/random.ts";
import { narrateNow } from "../base/trace/trace.ts";
import type { Client, World } from "../kernel/world.ts";
import { asyncClient } from "./async-client.ts";
import { attempt, splitAt } from "./calls.ts";
import { libraryOf } from "./library.ts";

/** Between two splits, on average. */
export const THINK_US = 1_500_000;

/** Splits at most `most` times, at keys that `draw` gives. */
export function transactionalSplitter(
  world: World,
  node: number,
  name: string,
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
