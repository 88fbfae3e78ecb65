/** The load that no split would spread. `split.ts` finds it at each store heartbeat. */
import type { Hotspot, Load } from "./state.ts";

export type { Hotspot };

/** Each has more than half of the work of a saturated store, so there is at most one. */
export const hotspots = ({ load }: { readonly load: Load }): readonly Hotspot[] =>
  load.window.hotspots;
