/** An administrator splits a region at a key of the workload. */
import { escaped, type Key } from "../../engine/base/bytes.ts";
import { clientState } from "../cluster/client-state.ts";
import { splitIfLeader } from "../cluster/splits.ts";
import type { TimedFault } from "./definition.ts";

export interface SplitOrder {
  readonly type: "split_region";
  readonly key: Key;
}

export const SPLIT_REGION: TimedFault<{ readonly type: "split_region" }, SplitOrder> = {
  types: ["split_region"],
  events: { split_region: { key: "text" } },
  draw(world, random) {
    const key = clientState(world).splitKeys?.draw(random);
    return key === undefined ? undefined : { type: "split_region", key };
  },
  inject: (world, { key }) =>
    world.stores.some((store) => splitIfLeader(world, store, key)) ? { end: undefined } : undefined,
  describe: ({ key }) => `the operator splits a region at "${escaped(key)}"`,
  isMild: () => true,
};
