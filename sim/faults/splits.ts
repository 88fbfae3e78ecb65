/** An administrator splits a region at a key of the workload. */
import { escaped, type Key } from "../../engine/base/bytes.ts";
import { clientState } from "../cluster/client-state.ts";
import { ledBy, requestSplit, storedKey } from "../cluster/splits.ts";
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
  inject(world, { key }) {
    for (const store of world.stores) {
      const replica = ledBy(store, storedKey(world, key));
      if (replica === undefined) continue;
      requestSplit(world, store, replica, [key], clientState(world).splitKeys?.isRaw === true);
      return { end: undefined };
    }
    return undefined;
  },
  describe: ({ key }) => `the operator splits a region at "${escaped(key)}"`,
  isMild: () => true,
};
